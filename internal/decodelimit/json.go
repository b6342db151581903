package decodelimit

import (
	"bytes"
	"encoding/json"
	"reflect"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// JSON checks a document that will be decoded into t, which is nil for an untyped document.
// Syntax errors are left to the decoder.
func JSON(data []byte, t reflect.Type) error {
	if t == nil {
		return JSONFunc(data, nil)
	}
	return JSONFunc(data, func() reflect.Type { return t })
}

// JSONFunc is like JSON for a type that is costly to find. Most documents do not need it.
func JSONFunc(data []byte, typeOf func() reflect.Type) error {
	items, nesting, err := scan(data)
	if err != nil {
		return err
	}
	if nesting > maxNesting {
		return errNesting
	}
	// No API struct is large enough for this many items to exceed maxDecoded.
	const fewItems = 10000
	if typeOf == nil || items < fewItems && !hasUnusualValue(data) || !json.Valid(data) {
		return nil
	}
	w := jsonWalker{tokens: json.NewDecoder(bytes.NewReader(data))}
	w.tokens.UseNumber()
	return w.value(indirect(typeOf()))
}

// Indentable reports whether a response, which may list many objects, is shallow enough to indent.
func Indentable(data []byte) bool {
	const usualDepth = 32
	_, nesting, err := scan(data)
	return err == nil && nesting <= max(maxNesting, usualDepth*int64(len(data)))
}

// scan checks the depth. It returns an upper bound of the number of items and members, and the sum
// of the depths of all bytes. Each item also adds the long keys above it, because validation
// repeats them in the item's path.
func scan(data []byte) (items int, nesting int64, err error) {
	var depth int64
	inString := false
	const usualKey = 64
	var quote, keyLength int         // keyLength is that of the latest string in this member
	var longKeys [MaxDepth + 1]int32 // by depth, the total length of the long keys above
	for i := 0; i < len(data); i++ {
		nesting += depth
		switch c := data[i]; {
		case c == '"':
			inString, quote, keyLength = !inString, i, i-quote
		case inString:
			if c == '\\' {
				i++
			}
		case c == '{' || c == '[':
			items++
			if depth++; depth > MaxDepth {
				return 0, 0, errDepth
			}
			longKeys[depth] = longKeys[depth-1] + int32(max(keyLength-usualKey, 0))
			keyLength = 0
		case c == '}' || c == ']':
			depth = max(depth-1, 0)
		case c == ',':
			items++
			nesting += int64(longKeys[depth])
			keyLength = 0
		}
	}
	return items, nesting, nil
}

// hasUnusualValue reports whether data might hold a quantity or timestamp that is out of range.
// It spares most documents the much slower walk.
func hasUnusualValue(data []byte) bool {
	for _, mark := range []string{`\u00`, `"9999-`, `"0000-`} {
		if bytes.Contains(data, []byte(mark)) {
			return true
		}
	}
	for i := 0; i < len(data); i++ {
		start := i
		for i < len(data) && '0' <= data[i] && data[i] <= '9' {
			i++
		}
		switch digits := i - start; {
		case digits > maxMagnitude/2:
			return true
		case digits < 3, i < len(data) && (data[i] == '-' || 'a' <= data[i] && data[i] <= 'z'): // part of a UID or hash
		default:
			if before := bytes.TrimRight(data[:start], "+-"); bytes.HasSuffix(before, []byte("e")) || bytes.HasSuffix(before, []byte("E")) {
				return true
			}
		}
	}
	return false
}

type jsonWalker struct {
	budget
	tokens *json.Decoder
}

// value consumes one value of type t, which is nil if the decoder ignores the value.
func (w *jsonWalker) value(t reflect.Type) error {
	if t == nil {
		return w.tokens.Decode(new(json.RawMessage))
	}
	token, err := w.tokens.Token()
	if err != nil {
		return err
	}
	switch v := token.(type) {
	case json.Delim:
		return w.container(t, v == '{')
	case json.Number:
		return checkScalar(t, string(v))
	case string:
		return checkScalar(t, v)
	}
	return nil
}

func checkScalar(t reflect.Type, text string) error {
	switch t {
	case quantityType:
		return checkQuantity(text)
	case timeType, microTimeType:
		if at, err := time.Parse(time.RFC3339, text); err == nil {
			return checkTime(at.Unix())
		}
	}
	return nil
}

func (w *jsonWalker) container(t reflect.Type, object bool) error {
	switch t {
	case schemaOrBoolType, schemaOrArrayType, schemaOrStringsType:
		t = reflect.TypeFor[[]apiextensionsv1.JSONSchemaProps]()
		if object {
			t = t.Elem()
		}
	}
	for w.tokens.More() {
		var name string
		if object {
			key, err := w.tokens.Token()
			if err != nil {
				return err
			}
			name, _ = key.(string)
		}
		var item reflect.Type
		switch t.Kind() {
		case reflect.Struct:
			item = layoutOf(t).byName(name)
		case reflect.Slice, reflect.Map:
			item = indirect(t.Elem())
		}
		if item != nil {
			if err := w.spend(item); err != nil {
				return err
			}
		}
		if err := w.value(item); err != nil {
			return err
		}
	}
	_, err := w.tokens.Token()
	return err
}
