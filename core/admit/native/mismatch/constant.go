package mismatch

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
)

// constant is a value that a rule spells out.
type constant struct {
	kind string // as in shape, or null or bytes; "" if the value is no scalar
	text string // without quotes
}

func jsonConstant(v any) constant {
	switch v := v.(type) {
	case nil:
		return constant{"null", "null"}
	case bool:
		return constant{"boolean", strconv.FormatBool(v)}
	case json.Number:
		return constant{"number", string(v)}
	case string:
		return constant{"string", v}
	}
	return constant{}
}

func celConstant(e ast.Expr) constant {
	switch v := e.AsLiteral().(type) {
	case types.Null:
		return jsonConstant(nil)
	case types.Bool, types.String:
		return jsonConstant(v.Value())
	case types.Int, types.Uint, types.Double:
		return constant{"number", fmt.Sprint(v.Value())}
	case types.Bytes:
		return constant{"bytes", string(v)}
	}
	return constant{}
}

// String returns the constant as JSON and CEL write it.
func (c constant) String() string {
	if c.kind == "string" {
		return strconv.Quote(c.text)
	}
	return c.text
}

var decimal = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?$`)

// fit reports whether a value of the shape can equal a constant. If not, meant is the constant in the right type, or "".
func (s shape) fit(c constant) (meant string, fits bool) {
	switch {
	case s.kind == "" || c.kind == "" || c.kind == "null":
		return "", true
	case s.enum != nil:
		return s.fitEnum(c)
	case s.encodes == "bytes":
		_, err := base64.StdEncoding.DecodeString(c.text)
		return strconv.Quote(base64.StdEncoding.EncodeToString([]byte(c.text))), err == nil && c.kind == "string"
	case s.kind == c.kind:
		return "", true
	case s.encodes == "duration" && c.kind == "number":
		return strconv.Quote(c.text + "s"), false
	case s.kind == "string" && s.encodes == "":
		return strconv.Quote(c.text), false
	case s.kind == "number" && decimal.MatchString(c.text), s.kind == "boolean" && (c.text == "true" || c.text == "false"):
		return c.text, false
	}
	return "", false
}

func (s shape) fitEnum(c constant) (meant string, fits bool) {
	values := s.enum.Values()
	for i := range values.Len() {
		name, number := string(values.Get(i).Name()), values.Get(i).Number()
		seen := string(values.ByNumber(number).Name()) // differs for an alias
		if c.text == seen {
			return "", true
		}
		if c.text == strconv.Itoa(int(number)) || fold(c.text) == fold(name) ||
			meant == "" && c.kind == "string" && strings.HasSuffix(name, "_"+strings.ToUpper(c.text)) {
			meant = strconv.Quote(seen)
		}
	}
	return meant, meant == "" && c.kind == "number" // a number without a name stays a number
}

// choices returns the advice for a constant that has no counterpart in the shape.
func (s shape) choices() string {
	if s.enum != nil {
		return "use one of " + s.enumNames("", "")
	}
	return "use a value of the type " + s.kind
}

// fold makes the spellings of a name equal.
func fold(name string) string { return strings.ToLower(separators.Replace(name)) }

var separators = strings.NewReplacer("_", "", "-", "")
