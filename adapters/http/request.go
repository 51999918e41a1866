package http

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// query has the parameters in the address of a request.
type query struct{ url.Values }

// read parses a query. It refuses other names than these, and a name that is repeated.
func (q *query) read(text string, names []string) (err error) {
	if q.Values, err = url.ParseQuery(text); err != nil {
		return bad("the query of the address cannot be read: %v", err)
	}
	for name, values := range q.Values {
		switch {
		case len(names) == 0:
			return bad("the parameter %q is not known here; this request has no parameters in its address", name)
		case !slices.Contains(names, name):
			return bad("the parameter %q is not known here; known are: %s", name, strings.Join(names, ", "))
		case len(values) > 1 && name != "pattern":
			return bad("the parameter %q appears %d times", name, len(values))
		}
	}
	_, err = q.flag("sync")
	return err
}

// flag reads a parameter that is true or false; without it, false.
func (q query) flag(name string) (bool, error) {
	value := q.Get(name)
	if q.Has(name) && value != "true" && value != "false" {
		return false, bad("%s: %q is neither true nor false", name, value)
	}
	return value == "true", nil
}

// required reads a parameter that must be there, and must not be empty.
func (q query) required(name string) (string, error) {
	if !q.Has(name) {
		return "", bad("the parameter %s is missing", name)
	}
	return q.optional(name)
}

// optional reads a parameter that may be left out. It refuses an empty one, which a script sends for an unset variable.
func (q query) optional(name string) (string, error) {
	if q.Has(name) && q.Get(name) == "" {
		return "", bad("the parameter %s is empty", name)
	}
	return q.Get(name), nil
}

func validPath(path string) error {
	if err := sdk.ValidatePath(path); err != nil {
		return bad("%v", err)
	}
	return nil
}

// number reads a parameter that is a number from least to most; without it, the number is initial.
func (q query) number(name string, initial, least, most int64) (int64, error) {
	if !q.Has(name) {
		return initial, nil
	}
	digits, base := q.Get(name), 10
	if rest, ok := strings.CutPrefix(digits, "0x"); ok { // as the commands and the logs print a zxid
		digits, base = rest, 16
	}
	n, err := strconv.ParseInt(digits, base, 64)
	if err != nil || n < least || n > most {
		return 0, bad("%s: %q is not a number from %d to %d", name, q.Get(name), least, most)
	}
	return n, nil
}

// version reads a parameter that is a version; without it, sdk.AnyVersion. After 2^31 writes, a version is negative.
func (q query) version(name string) (int32, error) {
	version, err := q.number(name, int64(sdk.AnyVersion), math.MinInt32, math.MaxInt32)
	return int32(version), err
}

const (
	firstBuffer = 4 << 10  // bytes for a body before any of it has arrived
	earnest     = 16 << 10 // bytes that must have arrived before the server reserves the announced length
	mostSkipped = 16 << 20 // bytes of a body that the server reads only to drop them
)

// receive reads the whole body. It pays for the first bytes as they arrive, and then for all that are announced, because
// bodies that grow step by step could wait for each other.
func (c *call) receive(limit int) error {
	size := limit
	if c.r.ContentLength > int64(limit) {
		return c.refuseBody(limit, c.r.Header.Get("Expect") == "")
	} else if c.r.ContentLength >= 0 {
		size = int(c.r.ContentLength)
	}
	for body := []byte{}; ; {
		if len(body) == cap(body) {
			room := min(max(2*len(body), firstBuffer), size+1) // one more byte shows where the body ends
			if len(body) >= earnest && c.r.ContentLength > 0 {
				room = size + 1
			}
			if err := c.account.charge(c.ctx, sdk.ForRequest, room); err != nil {
				return err
			}
			body = append(make([]byte, 0, room), body...)
		}
		n, err := c.r.Body.Read(body[len(body):cap(body)])
		switch body = body[:len(body)+n]; {
		case len(body) > size:
			return c.refuseBody(limit, true)
		case err == io.EOF:
			// Without this, net/http takes a client that waits long for the answer for one that has gone.
			_ = http.NewResponseController(c.w).SetReadDeadline(time.Time{})
			c.body = body
			return c.account.keep(c.ctx, sdk.ForWork, cap(body)) // the client has done its part
		case err != nil:
			return bad("the body of the request cannot be read: %v", err)
		}
	}
}

// writeKinds has the operation of each route whose body is one write. The gate records such a body that is too long.
var writeKinds = map[string]sdk.OpKind{
	"POST /v1/node": sdk.OpCreate2, "PUT /v1/node": sdk.OpSetData, "PUT /v1/data": sdk.OpSetData, "PUT /v1/acl": sdk.OpSetACL,
	"POST /v1/multi": sdk.OpMulti, "POST /v1/lock": sdk.OpMulti, "POST /v1/election": sdk.OpMulti, "PUT /v1/election": sdk.OpMulti,
}

// refuseBody returns the error for a body that is too long. If the body is on its way, refuseBody drops it first, because
// many clients read no answer until they have sent all.
func (c *call) refuseBody(limit int, onItsWay bool) error {
	reason := fmt.Sprintf("the body of the request has more than %d bytes", limit)
	if kind, isWrite := writeKinds[c.r.Method+" "+c.r.URL.Path]; isWrite {
		reason = c.account.client.RefuseLarge(c.proof.who, &sdk.Op{Kind: kind, Path: c.r.URL.Query().Get("path")}).Reason + "; " + reason
	}
	if onItsWay && c.account.charge(c.ctx, sdk.ForRequest, 0) == nil {
		_, _ = io.CopyN(io.Discard, c.r.Body, mostSkipped) // the answer is the same after an error
	}
	return errTooLarge(reason)
}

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
	text, _ := token.(string)
	switch {
	case err != nil:
		return badJSON(err)
	case strings.HasPrefix(text, "0x") && (t == reflect.TypeFor[jsonop.Zxid]() || t == reflect.TypeFor[Zxid]()):
		return nil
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

// conditionHeaders are the headers with which a client may expect to make a request depend on a version.
var conditionHeaders = []string{"If-Match", "If-None-Match", "If-Unmodified-Since", "If", "Grove-Version"}

// refuseConditionHeaders returns an error for a write with a condition in a header, which the API does not evaluate.
func refuseConditionHeaders(r *http.Request) error {
	if r.Method == http.MethodGet {
		return nil
	}
	for _, name := range conditionHeaders {
		if len(r.Header.Values(name)) > 0 {
			return bad("the header %s is not supported, and nothing was changed; use version, or a check in /v1/multi", name)
		}
	}
	return nil
}

// versionInBody adds the version in the body of a DELETE to a change. The body may repeat the path and the version.
func versionInBody(c *call, ch *jsonop.Change) error {
	var body struct {
		Path    *string `json:"path"`
		Version *int32  `json:"version"`
	}
	switch err := c.optionalBody(&body); {
	case err != nil:
		return err
	case body.Path != nil && *body.Path != ch.Path:
		return bad("the body and the query have different paths")
	case body.Version == nil || *body.Version == -1:
		return nil
	case ch.Version != nil && *ch.Version != *body.Version:
		return bad("the body and the query have different versions")
	}
	ch.Version = body.Version
	return nil
}
