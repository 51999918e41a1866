package schema

import (
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

const (
	draft4 = `"$schema": "http://json-schema.org/draft-04/schema#", `
	draft7 = `"$schema": "http://json-schema.org/draft-07/schema#", "definitions": {"n": {"type": "integer"}}, `
)

func TestKeywordsThatCheckNothing(t *testing.T) {
	for text, want := range map[string]string{
		`{"type": "object", "title": "t", "x-unit": "s", "markdownDescription": "m", "properties": {"a b/c%": {"format": "int32"}}}`: "",
		`{"$ref": "#/parts/all/a", "parts": {"all": {"a": {"minimum": 1}}}}`:                                                         "",
		`{"$ref": "http://json-schema.org/draft-07/schema#"}`:                                                                        "",
		`{"additionalProperties": false}`:                                                                                            "",
		`{"type": ["string", "integer"], "minimum": 1, "maxLength": 3}`:                                                              "",
		`{` + draft7 + `"$ref": "#/definitions/n", "type": "integer", "description": "d"}`:                                           "",

		`true`:                                                                 "accepts all data",
		`{"host": "db1", "port": 5432}`:                                        "accepts all data",
		`{"$defs": {"a": {"minimum": 1}}}`:                                     "accepts all data",
		`{"properties": {"a": {}}}`:                                            "accepts all data",
		`{"required": [], "minLength": 0}`:                                     "accepts all data",
		`{"type": "object", "needs": ["a"]}`:                                   "/needs: JSON Schema has no such keyword",
		`{"type": "object", "port": {"type": "integer"}}`:                      "/port: JSON Schema has no such keyword",
		`{"properties": {"a b/c%": {"type": "integer", "max": 1}}}`:            "/properties/a b~1c%/max: JSON Schema has no",
		`{` + draft4 + `"const": 1}`:                                           "/const: draft 4, which $schema names, ignores",
		`{` + draft7 + `"unevaluatedProperties": false}`:                       "/unevaluatedProperties: draft 7",
		`{` + draft7 + `"items": {"$ref": "#/definitions/n", "maximum": 3}}`:   "/items/maximum: draft 7 ignores this keyword beside $ref",
		`{` + draft7 + `"items": {"$ref": "#/definitions/n", "type": "null"}}`: "/items/type: draft 7 ignores",
		`{"items": {"type": "string"}, "additionalItems": false}`:              "unless items is a list",
		`{"type": "object", "then": {"required": ["a"]}}`:                      "/then: this keyword does nothing without if",
		`{"if": {"required": ["a"]}}`:                                          "without then or else",
		`{"maxContains": 1}`:                                                   "without contains",
		`{"type": "string", "minimum": 1}`:                                     "checks only the type number",
		`{"type": "array", "maxLength": 1}`:                                    "checks only the type string",
		`{"type": "array", "required": ["a"]}`:                                 "checks only the type object",
		`{"format": "url"}`:                                                    `does not know the format "url"`,
		`{"type": "integer", "format": "date"}`:                                "checks only the type string",
		`{"type": "string", "contentSchema": {"type": "object"}}`:              "content of a text is not checked",
		`{"anyOf": [{"type": "string"}, {"description": "d"}]}`:                "branch 1 accepts all data",
		`{"properties": {"additionalProperties": false}}`:                      "move it up one level",
		`{"type": "string", "readOnly": true}`:                                 "refuses no write",
		`{"minimum": 1, "nullable": false}`:                                    "null passes",
		`{"type": "object", "discriminator": {"propertyName": "kind"}}`:        "without oneOf or anyOf",
		`{"type": "object", "x-kubernetes-validation": [{"rule": "false"}]}`:   "does not know this keyword of Kubernetes",
		`{"type": "array", "x-kubernetes-list-type": "map"}`:                   "or map with x-kubernetes-list-map-keys",
	} {
		if _, err := Compile([]byte(text)); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		unchecked, _ := Inspect([]byte(text))
		if got := append(unchecked, "")[0]; !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestOnlyAStrictSchemaChecksTheKeywordsOfKubernetes(t *testing.T) {
	const ports = `{"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["port", "protocol"],
		"items": {"properties": {"protocol": {"default": "TCP"}}}}`
	for _, test := range []struct{ schema, good, bad string }{
		{`{"format": "int32"}`, `-2147483648`, `2147483648`},
		{`{"format": "uint64"}`, `"18446744073709551615"`, `-1`},
		{`{"format": "int64"}`, `1e3`, `"1e999999999"`},
		{`{"format": "byte"}`, `"YQ=="`, `"a"`},
		{`{"format": "cidr"}`, `"10.0.0.0/8"`, `"10.0.0.0"`},
		{`{"x-kubernetes-int-or-string": true, "nullable": true}`, `null`, `1.5`},
		{`{"x-kubernetes-embedded-resource": true}`, `{"apiVersion": "v1", "kind": "Pod"}`, `{"kind": "Pod"}`},
		{`{"x-kubernetes-list-type": "set"}`, `[1, 2]`, `[1, 1]`},
		{ports, `[{"port": 1}, {"port": 1, "protocol": "UDP"}]`, `[{"port": 1}, {"port": 1, "protocol": "TCP"}]`},
	} {
		lenient, _ := Compile([]byte(test.schema))
		strict, err := CompileStrict([]byte(test.schema))
		if err != nil {
			t.Fatal(err)
		}
		good, _ := ParseJSON([]byte(test.good))
		bad, _ := ParseJSON([]byte(test.bad))
		unchecked, onlyStrict := Inspect([]byte(test.schema))
		if strict.Check(good) != "" || strict.Check(bad) == "" || lenient.Check(bad) != "" || unchecked != nil || onlyStrict == nil {
			t.Errorf("%s: %q, %q, %q, %q, %q", test.schema, strict.Check(good), strict.Check(bad), lenient.Check(bad), unchecked, onlyStrict)
		}
	}
}

func TestARatchetSparesOnlyOldFaultsInUnchangedFields(t *testing.T) {
	s, err := Compile([]byte(`{"type": "object", "required": ["name", "owner"], "additionalProperties": false,
		"if": {"required": ["tls"]}, "then": {"required": ["cert"], "properties": {"port": {"const": 443}}},
		"properties": {"name": {}, "owner": {}, "tls": {}, "cert": {}, "port": {"maximum": 999},
			"labels": {"propertyNames": {"maxLength": 2}}, "size": {"anyOf": [{"type": "null"}, {"properties": {"a": {"minimum": 1}}}]},
			"hosts": {"items": {"properties": {"weight": {"minimum": 1}}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	c := Checker{For: func(*sdk.WriteOp) *Schema { return s }, Parse: ParseJSON, Fuel: DefaultFuel, Ratchet: true}
	for _, test := range []struct{ old, data, want string }{
		{`{"port": 5000}`, `{"port": 5e3, "name": "a"}`, ""},
		{`{"port": 5000}`, `{"port": 5001}`, "/port maximum"},
		{`{"name": "a"}`, `{"port": 1}`, "/ missing property 'name'"},
		{`{"extra": 1}`, `{"extra": 1, "port": 1}`, ""},
		{`{"extra": 1}`, `{"extra": 2}`, "'extra' not allowed"},
		{`{"extra": 1}`, `{"extra": 1, "more": 1}`, "properties 'more' not allowed"},
		{`{"port": 80, "cert": 1}`, `{"port": 80, "cert": 1, "tls": true}`, "/port value must be 443"},
		{`{}`, `{"tls": true}`, "missing property 'cert'"},
		{`{"labels": {"long": 1}, "port": 1}`, `{"labels": {"long": 2, "ok": 1}, "port": 2}`, ""},
		{`{"labels": {"long": 1}}`, `{"labels": {"long": 1, "longer": 1}}`, "'longer'"},
		{`{"size": {"a": 0}}`, `{"size": {"a": 0}, "port": 1}`, ""},
		{`{"size": {"a": 0}}`, `{"size": {"a": -1}}`, "/size/a minimum"},
		{`{"hosts": [{"weight": 0}]}`, `{"hosts": [{"weight": 1}, {"weight": 0}]}`, ""},
		{`{"hosts": [{"weight": 0}]}`, `{"hosts": [{"weight": 0, "name": "a"}]}`, ""},
		{`{"hosts": [{"weight": 0}]}`, `{"hosts": [{"weight": 0}, {"weight": 0}]}`, "/hosts/1/weight"},
		{`{"hosts": [{"weight": 0}]}`, `{"hosts": [{"weight": 0, "name": "a"}, {"weight": 0}]}`, "/hosts/0/weight"},
		{`[]`, `{}`, "missing propert"},
		{`{`, `{}`, "missing propert"},
		{``, `{}`, "missing propert"},
		{`{"port": 5000}`, ``, "there is no data"},
	} {
		op := sdk.WriteOp{Kind: sdk.OpSetData, Path: "/a", Data: []byte(test.data), Old: &sdk.Node{Present: true, Data: []byte(test.old)}}
		_, err := c.Judge(&sdk.Write{Ops: []sdk.WriteOp{op}})
		got := ""
		if rejection, refused := errors.AsType[*sdk.Rejection](err); refused {
			got = rejection.Reason
		}
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s to %s: %q, want %q", test.old, test.data, got, test.want)
		}
	}
}
