// Command tally condenses the output of go test -json.
//
//	go test -json ./... | tee LOG | tally   prints a line per package and the output of failures
//	tally LOG...                            prints the skipped tests by reason, the failures and the totals
//
// It exits with status 1 if anything failed.
package main

import (
	"fmt"
	"io"
	"os"
)

func main() {
	t := newTally()
	if err := run(t, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "tally:", err)
		os.Exit(2)
	}
	if len(t.failed) > 0 {
		os.Exit(1)
	}
}

func run(t *tally, logs []string) error {
	if len(logs) == 0 {
		return t.read(os.Stdin, os.Stdout)
	}
	for _, path := range logs {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		err = t.read(f, io.Discard)
		f.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	t.summarize(os.Stdout)
	return nil
}
