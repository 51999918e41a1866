package http

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

const (
	itemCost  = 512     // bytes for an item of a list: its struct, its operation and its result
	mostItems = 100_000 // in all lists of a body
)

// decode reads the body, a JSON object, into a struct.
func (c *call) decode(into any) error {
	if kind, _, err := mime.ParseMediaType(c.r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return &failure{http.StatusUnsupportedMediaType, "UnsupportedMediaType", "the request needs the header Content-Type: application/json"}
	}
	return c.decodeAnyType(into)
}

// optionalBody decodes the body of a request that has its arguments in the query, if there is a body.
func (c *call) optionalBody(into any) error {
	if body := bytes.TrimSpace(c.body); len(body) == 0 || string(body) == "null" {
		return nil
	}
	return c.decodeAnyType(into)
}

// decodeAnyType decodes the body whatever its content type.
func (c *call) decodeAnyType(into any) error {
	return decodeStrictly(c.body, into, func(bytes int) error { return c.account.keep(c.ctx, sdk.ForWork, bytes) })
}

// decodeStrictly decodes a body, and calls reserve for the memory that it needs. It is stricter than encoding/json,
// which lets the last of several equal keys win, finds keys in any case of letters, and replaces what is no Unicode.
func decodeStrictly(body []byte, into any, reserve func(bytes int) error) error {
	if !utf8.Valid(body) || loneSurrogate(body) {
		return bad("the body is not valid Unicode; data that is no text can be sent as data_base64")
	}
	if err := reserve(len(body)); err != nil { // for the texts in it
		return err
	}
	d := &checker{Decoder: json.NewDecoder(bytes.NewReader(body))}
	d.UseNumber()
	if err := check(d, reflect.TypeOf(into).Elem(), ""); err != nil {
		return err
	}
	if err := reserve(d.items * itemCost); err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return badJSON(err)
	}
	return nil
}

// checker reads the tokens of a body, and counts the items of its lists.
type checker struct {
	*json.Decoder
	items int
}

// check compares the keys of a JSON value with a type.
func check(d *checker, t reflect.Type, at string) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	kind := t.Kind()
	switch t {
	case reflect.TypeFor[[]byte](): // base64
		kind = reflect.String
	case reflect.TypeFor[jsonop.Zxid]():
		kind = reflect.Int64
	}
	token, err := d.Token()
	switch {
	case err != nil:
		return badJSON(err)
	case token == json.Delim('{') && kind == reflect.Struct:
		return checkKeys(d, t, at)
	case token == json.Delim('[') && kind == reflect.Slice:
		for i := 0; d.More(); i++ {
			if d.items++; d.items > mostItems {
				return errTooLarge(fmt.Sprintf("the lists in the body have more than %d items", mostItems))
			}
			if err := check(d, t.Elem(), fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
		return closes(d)
	case token == nil && at != "" && t != reflect.TypeFor[jsonop.Zxid]():
		return nil
	}
	if _, opens := token.(json.Delim); opens || kindOf(token) != words[kind] {
		return bad("%s must be %s", cmp.Or(at, "the body"), words[kind])
	}
	return nil
}

func checkKeys(d *checker, t reflect.Type, at string) error {
	seen := make(map[string]bool)
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return badJSON(err)
		}
		key, _ := token.(string)
		full := strings.TrimPrefix(at+"."+key, ".")
		field, known := fieldsOf(t)[key]
		switch {
		case !known:
			return bad("the key %.200q is not known here", full)
		case seen[key]:
			return bad("the key %q appears twice", full)
		}
		seen[key] = true
		if err := check(d, field, full); err != nil {
			return err
		}
	}
	return closes(d)
}

// closes reads the end of an object or a list.
func closes(d *checker) error {
	if _, err := d.Token(); err != nil {
		return badJSON(err)
	}
	return nil
}

// knownFields has the results of fieldsOf.
var knownFields sync.Map

// fieldsOf returns the types of a struct's fields, by their keys in JSON.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	if fields, known := knownFields.Load(t); known {
		return fields.(map[string]reflect.Type)
	}
	fields := make(map[string]reflect.Type)
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			fields[name] = f.Type
		}
	}
	knownFields.Store(t, fields)
	return fields
}

// words say what a value must be.
var words = map[reflect.Kind]string{
	reflect.Struct: "an object", reflect.Slice: "a list", reflect.String: "a text", reflect.Bool: "true or false",
	reflect.Int32: "a number", reflect.Int64: "a number",
}

func kindOf(token json.Token) string {
	switch token.(type) {
	case string:
		return words[reflect.String]
	case bool:
		return words[reflect.Bool]
	case json.Number:
		return words[reflect.Int64]
	}
	return ""
}

func badJSON(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return bad("%s: %s is not a whole number in the range of %s", wrong.Field, strings.TrimPrefix(wrong.Value, "number "), wrong.Type)
	}
	if wrong, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return bad("data_base64: %v", wrong)
	}
	// Go 1.27 reports the end of the text as a syntax error.
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || err.Error() == "unexpected end of JSON input" {
		return bad("the body is not a whole JSON object")
	}
	return bad("the body is not JSON: %v", err)
}

// loneSurrogate reports whether an escape such as \ud800 stands without its other half.
func loneSurrogate(body []byte) bool {
	for i := 0; i+1 < len(body); i++ {
		if body[i] != '\\' {
			continue
		}
		i++
		if body[i] != 'u' {
			continue
		}
		switch half := surrogate(body[i+1:]); half {
		case 'h':
			if rest := body[i+5:]; len(rest) < 2 || rest[0] != '\\' || rest[1] != 'u' || surrogate(rest[2:]) != 'l' {
				return true
			}
			i += 10
		case 'l':
			return true
		}
	}
	return false
}

// surrogate tells of four hexadecimal digits whether they are the high or the low half of a pair.
func surrogate(digits []byte) byte {
	if len(digits) < 4 || digits[0]|0x20 != 'd' {
		return 0
	}
	switch digits[1] | 0x20 {
	case '8', '9', 'a', 'b':
		return 'h'
	case 'c', 'd', 'e', 'f':
		return 'l'
	}
	return 0
}
