package plugin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// DecodeSettings decodes the settings of an [sdk.Configurer] into a struct. It refuses a key that the struct lacks, so that
// a misspelt one is noticed. The error then lists the right keys; for a wrong value it says what the key takes.
func DecodeSettings(settings []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(settings))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if err == nil {
		return nil
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return settingsError{fmt.Sprintf("%s: must be %s, but is of the type %s", wrong.Field, valueWords(wrong.Type), wrong.Value), err}
	}
	unknown, isUnknown := strings.CutPrefix(err.Error(), "json: unknown field ")
	if keys := keysOf(reflect.TypeOf(into)); isUnknown && len(keys) > 0 {
		return settingsError{fmt.Sprintf("unknown field %s; the settings are %s", unknown, strings.Join(keys, ", ")), err}
	}
	return err
}

// settingsError has words for an operator in place of those of package json, and wraps its error.
type settingsError struct {
	text  string
	cause error
}

func (e settingsError) Error() string { return e.text }
func (e settingsError) Unwrap() error { return e.cause }

// keysOf returns the keys that a pointer to a struct takes, or nil for another type.
func keysOf(t reflect.Type) (keys []string) {
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return nil
	}
	for i := range t.Elem().NumField() {
		field := t.Elem().Field(i)
		switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case name == "-":
		case field.Anonymous && name == "":
			keys = append(keys, keysOf(reflect.PointerTo(field.Type))...)
		case field.IsExported():
			keys = append(keys, cmp.Or(name, field.Name))
		}
	}
	return keys
}

// valueWords describes the values of a type as a configuration file has them.
func valueWords(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String:
		return "a text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		return "a list"
	case zero.CanInt():
		return fmt.Sprintf("a whole number of at most %d bits", t.Bits())
	case zero.CanUint():
		return fmt.Sprintf("a whole number of at most %d bits without a sign", t.Bits())
	case zero.CanFloat():
		return "a number"
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Map:
		return "a section with keys"
	}
	return "another kind of value"
}
