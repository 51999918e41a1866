package schema

import (
	"bytes"
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/grove-coordination/grove/sdk"
)

func TestSettings(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                  "there is no data",
		"{":                                 "unexpected end",
		`{"type": "colour"}`:                "not a valid schema: /type",
		`{"$ref": "http://x.test/y"}`:       "a schema can only refer to itself",
		`{"items": {"$ref": "other.json"}}`: `"other.json": a schema can only refer to itself`,
		`{"type": "int"}`:                   "'integer'",
		`[]`:                                "no schemas",
		`[{"path": "/a", "schema": {}}] x`:  "text behind the list",
		"{\"title\": \"B\xfcro\"}":          "not UTF-8",
		`{"requierd": ["port"]}`:            `unknown keyword "requierd": required is meant`,
		`{"properties": {"a": {"anyOf": [{"minimun": 1}]}}}`:                    `/properties/a/anyOf/0/minimun: unknown keyword "minimun": minimum is meant`,
		`{"additionalproperties": false}`:                                       "additionalProperties is meant",
		`{"items": [{"enums": [1]}]}`:                                           "enum is meant",
		`[{"path": "a", "schema": {}}]`:                                         "schema 1: pattern",
		`[{"path": "/a", "schema": {}}, {"path": "/b", "schema": {"type": 1}}]`: "schema 2: ",
		`[{"path": "/a", "schema": {}, "mode": 1}]`:                             `unknown field "mode"`,
	} {
		if _, err := ByPath([]byte(settings)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
	for _, own := range []string{`{"properties": {"requierd": {}, "typ": {"type": "string"}}}`, `{"example": 1, "nullable": true, "x-unit": "s", "id": "a"}`,
		`{"enum": [{"requierd": 1}], "default": {"typ": 1}}`} {
		if _, err := ByPath([]byte(own)); err != nil {
			t.Errorf("%s: %v", own, err)
		}
	}
	if _, err := ByPath(nil); err == nil || !strings.Contains(err.Error(), "needs a schema") {
		t.Errorf("without settings: %v", err)
	}
	v, err := ByPath([]byte(`{"type": "integer"}`))
	if err != nil {
		t.Fatal(err)
	}
	for data, good := range map[string]bool{"1": true, "1.5": false, "x": false, "1e999999999": false} {
		if err := v.Judge(&sdk.Write{Ops: []sdk.WriteOp{{Kind: sdk.OpSetData, Path: "/anything/at/all", Data: []byte(data)}}}); (err == nil) != good {
			t.Errorf("%s: %v", data, err)
		}
	}
}

func TestSchemasWithoutABoundAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"$ref": "#"}`: "refers to itself without end",
		`{"pattern": "(?!a)", "not": {"$ref": "#"}}`: "refers to itself without end",
		`{"pattern": "(a)\\1"}`:                      "a backreference is not supported",
		`{"pattern": "a{300000}"}`:                   "repeats written out",
	} {
		if _, err := Compile([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", text, err, want)
		}
	}
	for _, text := range []string{
		`{"anyOf": [{"type": "string"}, {"items": {"$ref": "#"}}, {"additionalProperties": {"$ref": "#"}}]}`,
		`{"$dynamicAnchor": "node", "properties": {"left": {"$dynamicRef": "#node"}, "right": {"$ref": "#"}}}`,
		`{"$schema": "http://json-schema.org/draft-07/schema#", "items": [{"$ref": "#"}], "additionalItems": false}`,
	} {
		if _, err := Compile([]byte(text)); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestTheReasonIsAlwaysTheSame(t *testing.T) {
	s, err := Compile([]byte(`{"additionalProperties": {"items": {"type": "integer"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	value, _ := ParseJSON([]byte(`{"d": ["x"], "c": ["x"], "a": [1, "x", "x"], "b": ["x"]}`))
	for range 50 {
		if got := s.Check(value); got != strings.ReplaceAll("/a/1 X; /a/2 X; /b/0 X; /c/0 X; /d/0 X", "X", "got string, want integer") {
			t.Fatal(got)
		}
	}
}

func TestADocumentWithAHighCostIsStillChecked(t *testing.T) {
	s, err := Compile([]byte(`{"items": {"type": "boolean"}, "anyOf": [true` + strings.Repeat(", true", 999) + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	for last, want := range map[string]string{"true": "", "1": "/3000 got number, want boolean"} {
		value, _ := ParseJSON([]byte("[" + strings.Repeat("true,", 3000) + last + "]"))
		if got := s.Check(value); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// FuzzParseJSON compares ParseJSON with the standard library.
func FuzzParseJSON(f *testing.F) {
	for _, seed := range []string{`{"a\u00e4\"": [1, -2.5e3, null, true, {}], "b" : "\\"}`, ` 12 `, `[[], ""]`, `{"a": 1,}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := ParseJSON(data)
		if err != nil {
			if json.Valid(data) && utf8.Valid(data) && !regexp.MustCompile("twice|nested|a number has").MatchString(err.Error()) {
				t.Fatalf("%q: %v", data, err)
			}
			return
		}
		if want, err := jsonschema.UnmarshalJSON(bytes.NewReader(data)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %#v, want %#v, %v", data, got, want, err)
		}
	})
}
