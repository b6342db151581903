package main

import (
	"strings"
	"testing"
)

func TestTally(t *testing.T) {
	const log = `{"Action":"output","Package":"a","Test":"TestGood","Output":"noise\n"}
{"Action":"pass","Package":"a","Test":"TestGood"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"    a_test.go:3: needs root\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"--- SKIP: TestRoot\n"}
{"Action":"skip","Package":"a","Test":"TestRoot"}
{"Action":"output","Package":"a","Test":"TestBad","Output":"got 1\n"}
{"Action":"fail","Package":"a","Test":"TestBad"}
{"Action":"fail","Package":"a"}
{"Action":"skip","Package":"empty"}
{"Action":"output","Package":"hangs","Test":"TestSlow","Output":"test timed out\n"}
{"Action":"fail","Package":"hangs"}
{"Action":"build-output","Output":"syntax error\n"}
{"Action":"fail","Package":"broken"}
NOT RUN  [sig-node] a spec
5 passed, 0 failed, 1 not run of 6 in 1s
`
	const want = `SKIP (1) needs root
       a TestRoot
FAIL a TestBad
FAIL hangs
FAIL broken
FAIL [sig-node] a spec
6 passed, 4 failed, 1 skipped
`
	var progress, summary strings.Builder
	results := newTally()
	if err := results.read(strings.NewReader(log), &progress); err != nil {
		t.Fatal(err)
	}
	if results.summarize(&summary); summary.String() != want {
		t.Errorf("summary:\n%s\nwant:\n%s", &summary, want)
	}
	for text, shown := range map[string]bool{"got 1": true, "test timed out": true, "syntax error": true, "noise": false} {
		if strings.Contains(progress.String(), text) != shown {
			t.Errorf("%q shown: want %t in\n%s", text, shown, &progress)
		}
	}
}
