// Package decodelimit rejects API documents that are small but cost far more to decode than their
// size suggests, or that decode to values which clients cannot read back. The checks run before
// decoding, because a decoder cannot be interrupted and a stack overflow cannot be recovered.
package decodelimit

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

const (
	// MaxDepth is the deepest nesting of objects and lists.
	MaxDepth = 1000
	// maxNesting bounds the sum of the depths of all bytes. Patching copies a byte once for each
	// level above it, and indentation grows the same way.
	maxNesting = 128 << 20
	// maxDecoded bounds the memory of the Go structs that a document decodes to.
	maxDecoded = 64 << 20
	// maxExpanded bounds a YAML document after its aliases are expanded.
	maxExpanded = 6 << 20
	// maxMagnitude bounds the decimal order of a quantity. Arithmetic on one allocates an
	// integer with that many digits.
	maxMagnitude = 1000
)

var (
	errDepth   = fmt.Errorf("exceeded max depth: objects and lists may be nested at most %d levels deep", MaxDepth)
	errNesting = errors.New("the document is nested too deeply for its size, or has many items below very long keys; flatten or split it")
	errDecoded = fmt.Errorf("the document has too many items: it would decode to more than %d MiB", maxDecoded>>20)
	errAliases = fmt.Errorf("document contains excessive aliasing: it expands to more than %d MiB", maxExpanded>>20)
	errTime    = errors.New("timestamps must be between the years 0 and 9999 in UTC")
)

// budget counts the bytes that decoding would allocate.
type budget uintptr

func (b *budget) spend(t reflect.Type) error {
	if *b += budget(t.Size()); *b > maxDecoded {
		return errDecoded
	}
	return nil
}

// Quantity parses a quantity that a user wrote in a string, such as a name or an annotation.
func Quantity(text string) (resource.Quantity, error) {
	if err := checkQuantity(text); err != nil {
		return resource.Quantity{}, err
	}
	return resource.ParseQuantity(text)
}

// checkQuantity checks the magnitude of a quantity and leaves its syntax to the parser.
func checkQuantity(text string) error {
	number, exponent := strings.TrimSpace(text), int64(0)
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		// The suffixes E and Ei give 0, and an exponent out of range gives the nearest bound.
		exponent, _ = strconv.ParseInt(number[i+1:], 10, 32)
		number = number[:i]
	}
	whole, fraction, _ := strings.Cut(number, ".")
	if len(whole) > maxMagnitude || len(fraction) > maxMagnitude || exponent < -maxMagnitude || int64(len(whole))+exponent > maxMagnitude {
		return fmt.Errorf("quantity %.40q is out of range: use at most %d digits, including those that the exponent adds", text, maxMagnitude)
	}
	return nil
}

func checkTime(seconds int64) error {
	const first, last = -62167219200, 253402300799 // 0000-01-01T00:00:00Z and 9999-12-31T23:59:59Z
	if seconds < first || seconds > last {
		return errTime
	}
	return nil
}
