package settings

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxInput limits the size of a file that a setting names.
const maxInput = 4 << 20

func readInput(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxInput+1))
	if len(content) > maxInput {
		return nil, fmt.Errorf("%s is larger than the limit of %d MiB", path, maxInput>>20)
	}
	return content, err
}

// FromFile reads the value of a secret setting from a file.
func (s *Setting) FromFile(path, from string) (Value, error) {
	v := Value{From: from}
	content, err := readInput(path)
	if err == nil {
		content, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	}
	if err != nil {
		return v, v.wrap(err)
	}
	v.Text = split(string(content), "\r\n")
	switch {
	case len(v.Text) == 0:
		err = fmt.Errorf("%s is empty", path)
	case len(v.Text) > 1 && s.Shape == Scalar:
		err = fmt.Errorf("%s has %d lines; it must contain only the %s", path, len(v.Text), s.Type)
	}
	return v, v.wrap(err)
}

// split returns the trimmed, non-empty items between any of the separators.
func split(text, separators string) (items []string) {
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// mapPaths returns text with each file path replaced by the result of f.
func (s *Setting) mapPaths(text []string, f func(path string) (string, error)) ([]string, error) {
	if s.path == nil {
		return text, nil
	}
	out := slices.Clone(text)
	for i, item := range text {
		if prefix, path := s.path(item); path != "" && path != "-" {
			mapped, err := f(path)
			if err != nil {
				return nil, err
			}
			out[i] = prefix + mapped
		}
	}
	return out, nil
}

// mapInputs is mapPaths for the files that skiff reads.
func (s *Setting) mapInputs(text []string, f func(path string) (string, error)) ([]string, error) {
	if s.output {
		return text, nil
	}
	return s.mapPaths(text, f)
}

// absolutePaths resolves relative paths, since the processes that use them run in /.
func (s *Setting) absolutePaths(v Value) ([]string, error) {
	return s.mapPaths(v.Text, func(path string) (string, error) {
		if filepath.IsAbs(path) {
			return path, nil
		}
		return filepath.Abs(filepath.Join(v.Dir, path))
	})
}

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}
