// Package jsonsize measures JSON without encoding it, so that a frontend can reserve the memory first. The size of the data
// does not tell that, because one byte of a text can become six.
package jsonsize

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Copies is how many copies of its output json.Marshal holds at a time.
const Copies = 2

// Text is UTF-8 that becomes a string in JSON. Unlike a conversion to string, it copies nothing before that.
type Text []byte

// MarshalText implements encoding.TextMarshaler.
func (t Text) MarshalText() ([]byte, error) { return t, nil }

// Of returns the length of a value in JSON. It is exact for UTF-8 and bytes, and can be a few bytes off for each other
// value. An invalid byte in a text counts as an escape, the longest form that a version of Go gives it. Of calls no method
// of the value, which must have no cycle.
func Of(value any) int { return of(reflect.ValueOf(value)) }

func of(v reflect.Value) (size int) {
	var digits [20]byte
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return ofText(v.String())
	case v.CanInt():
		return len(strconv.AppendInt(digits[:0], v.Int(), 10))
	case v.CanUint():
		return len(strconv.AppendUint(digits[:0], v.Uint(), 10))
	case kind == reflect.Pointer, kind == reflect.Interface:
		return of(v.Elem())
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return ofBytes(v)
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			size += of(v.Index(i)) + len(",")
		}
	case kind == reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			size += of(entry.Key()) + of(entry.Value()) + len(":,")
		}
	case kind == reflect.Struct:
		size = ofFields(v)
	default:
		return len("false")
	}
	return size + len("{}")
}

func ofFields(v reflect.Value) (size int) {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case name == "-", strings.Contains(options, "omit") && v.Field(i).IsZero():
		case field.Anonymous && name == "":
			size += of(v.Field(i))
		case field.IsExported():
			size += len(cmp.Or(name, field.Name)) + len(`"":,`) + of(v.Field(i))
		}
	}
	return size
}

func ofBytes(v reflect.Value) int {
	switch v.Type() {
	case reflect.TypeFor[Text]():
		return ofText(v.Bytes())
	case reflect.TypeFor[json.RawMessage]():
		return v.Len()
	}
	return base64.StdEncoding.EncodedLen(v.Len()) + len(`""`)
}

func ofText[T string | []byte](text T) int {
	size := len(`""`)
	for i := 0; i < len(text); {
		r, width := rune(text[i]), 1
		if r >= utf8.RuneSelf {
			r, width = utf8.DecodeRuneInString(string(text[i:min(i+utf8.UTFMax, len(text))]))
		}
		i += width
		switch {
		case r == '"', r == '\\', r >= '\b' && r <= '\r' && r != '\v':
			size += len(`\n`)
		case r < ' ', r == '<', r == '>', r == '&', r == '\u2028', r == '\u2029', r == utf8.RuneError && width == 1:
			size += len(`\u0000`)
		default:
			size += width
		}
	}
	return size
}
