package environ

import (
	"fmt"
	"math"
	"strings"
)

// MaxSize limits a container's environment, and separately its command line, in bytes. Linux
// starts no program with more.
const MaxSize = 6 << 20

// entryOverhead is what the kernel needs for a variable besides its name and value: a pointer,
// the equals sign and a terminator.
const entryOverhead = 10

func environmentTooLarge(name string) error {
	return fmt.Errorf("the environment exceeds %d MiB at variable %.100q: pass large values in a volume", MaxSize>>20, name)
}

// Expand is ExpandLimited without a limit. Do not use it on text from a pod: each reference can
// multiply the size.
func Expand(s string, lookup func(string) (string, bool)) string {
	out, _ := ExpandLimited(s, lookup, math.MaxInt) // no string exceeds this limit
	return out
}

// ExpandLimited replaces $(NAME) with its value and $$ with $. References that lookup does not
// know stay as written. It fails as soon as the result would exceed limit bytes.
func ExpandLimited(s string, lookup func(string) (string, bool), limit int) (string, error) {
	var b strings.Builder
	lastParen := strings.LastIndexByte(s, ')')
	for i := 0; i < len(s); {
		rest := s[i:]
		var piece string
		switch {
		case strings.HasPrefix(rest, "$$"):
			piece = "$"
			i += 2
		case strings.HasPrefix(rest, "$(") && i < lastParen:
			piece = rest[:strings.IndexByte(rest, ')')+1]
			i += len(piece)
			if value, ok := lookup(piece[2 : len(piece)-1]); ok {
				piece = value
			}
		default:
			literal, _, _ := strings.Cut(rest[1:], "$")
			piece = rest[:1+len(literal)]
			i += len(piece)
		}
		if len(piece) > limit-b.Len() {
			return "", fmt.Errorf("expanding $(VAR) references yields more than %d bytes", limit)
		}
		b.WriteString(piece)
	}
	return b.String(), nil
}

// ExpandCommand expands each word of a command line, up to MaxSize bytes in total.
func ExpandCommand(words []string, lookup func(string) (string, bool)) ([]string, error) {
	var out []string
	room := MaxSize
	for _, word := range words {
		expanded, err := ExpandLimited(word, lookup, room)
		if err != nil {
			return nil, fmt.Errorf("the command line exceeds %d MiB after $(VAR) expansion: pass large values in a volume", MaxSize>>20)
		}
		room -= len(expanded)
		out = append(out, expanded)
	}
	return out, nil
}
