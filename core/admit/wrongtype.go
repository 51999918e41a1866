package admit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// withoutGoTypes rewords the error for a key of a rule whose value has the wrong type. It returns other errors as they are.
func withoutGoTypes(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	wanted := map[reflect.Kind]string{
		reflect.String: "a string", reflect.Slice: "a list", reflect.Struct: "an object", reflect.Bool: "true or false",
		reflect.Uint64: "a whole number from 0",
	}[wrong.Type.Kind()]
	text := fmt.Sprintf("expected %s, and found %s", cmp.Or(wanted, "a whole number"), strings.Replace(wrong.Value, "array", "list", 1))
	if wrong.Field != "" {
		text = wrong.Field + ": " + text
	}
	return errors.New(text)
}
