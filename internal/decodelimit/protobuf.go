package decodelimit

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf checks a message, without its envelope, that will be decoded into the struct t. It
// rejects malformed messages, because the generated decoders accept some of them.
func Protobuf(data []byte, t reflect.Type) error {
	var w protoWalker
	return w.message(data, indirect(t), 0)
}

type protoWalker struct {
	budget
	nesting int64
}

// message checks a struct, or one entry of a map.
func (w *protoWalker) message(data []byte, t reflect.Type, depth int) error {
	if depth > MaxDepth {
		return errDepth
	}
	if w.nesting += int64(len(data)); w.nesting > maxNesting {
		return errNesting
	}
	var fields layout
	if t.Kind() == reflect.Map {
		fields = layout{{number: 1, typ: t.Key()}, {number: 2, typ: indirect(t.Elem())}}
	} else {
		fields = layoutOf(t)
	}
	for len(data) > 0 {
		number, wire, n := protowire.ConsumeField(data)
		if n < 0 {
			return fmt.Errorf("malformed %s: %w", t, protowire.ParseError(n))
		}
		_, _, tag := protowire.ConsumeTag(data)
		value := data[tag:n]
		data = data[n:]
		ft := fields.byNumber(number)
		var err error
		switch {
		case wire == protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
			if number == 1 {
				err = checkBytes(t, value)
			}
			if err == nil && ft != nil {
				err = w.field(value, ft, depth)
			}
		case t.Kind() == reflect.Map && ft != nil && (ft.Kind() == reflect.String || ft.Kind() == reflect.Struct):
			// Generated code does not check the wire types in a map entry.
			err = fmt.Errorf("malformed %s: wrong wire type %d", t, wire)
		case wire == protowire.VarintType:
			v, _ := protowire.ConsumeVarint(value)
			err = checkVarint(t, number, int64(v))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *protoWalker) field(data []byte, t reflect.Type, depth int) error {
	if t.Kind() == reflect.Slice {
		t = indirect(t.Elem())
	}
	allocated := t
	if t.Kind() == reflect.Map {
		allocated = t.Elem()
	}
	if err := w.spend(allocated); err != nil {
		return err
	}
	if t.Kind() == reflect.Struct || t.Kind() == reflect.Map {
		return w.message(data, t, depth+1)
	}
	return nil
}

// checkBytes checks the first field of the messages that wrap text.
func checkBytes(t reflect.Type, value []byte) error {
	switch t {
	case quantityType:
		return checkQuantity(string(value))
	case fieldsType, extensionType, schemaValueType:
		if len(value) > 0 && !json.Valid(value) {
			return fmt.Errorf("a %s must contain valid JSON", t.Name())
		}
		return JSON(value, nil)
	}
	return nil
}

// checkVarint rejects numbers that have no JSON form.
func checkVarint(t reflect.Type, number protowire.Number, v int64) error {
	switch {
	case number == 1 && (t == timeType || t == microTimeType):
		return checkTime(v)
	case number == 2 && t == microTimeType && (v < 0 || v >= int64(time.Second)):
		return fmt.Errorf("a timestamp has %d nanoseconds; use 0 to 999999999", v)
	case number == 1 && t == intOrStringType && v != 0 && v != 1:
		return fmt.Errorf("an IntOrString has type %d; use 0 (integer) or 1 (string)", v)
	}
	return nil
}
