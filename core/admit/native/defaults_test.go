package native

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// filledData listens to the filling of one operation.
type filledData struct{ text string }

func (*filledData) Warn(int, string)          {}
func (f *filledData) Fill(_ int, data []byte) { f.text = string(data) }

func TestDefaults(t *testing.T) {
	const port = `{"properties":{"port":{"default":80}}}`
	const servers = `{"additionalProperties":` + port + `}`
	for _, c := range []struct{ name, schema, data, want string }{
		{"nothing is missing", port, `{"port": null}`, ""},
		{"no object", port, `[1]`, ""},
		{"no document", port, `{"a":`, ""},
		{"no data", port, ``, ""},
		{"an empty object", port, " { } ", ` {"port":80 } `},
		{"one line", port, `{"a": 1.0e0, "\u0062": [{}, "}"]}`, `{"a": 1.0e0, "\u0062": [{}, "}"], "port": 80}`},
		{"indented", port, "{\n  \"a\": 1\n}\n", "{\n  \"a\": 1,\n  \"port\": 80\n}\n"},
		{"a default gets defaults", `{"properties":{"z":{"default":"<&>"},"a":{"default":{},"$ref":"#/$defs/p"}},"$defs":{"p":` + port + `}}`,
			`{}`, `{"a":{"port":80},"z":"<&>"}`},
		{"a missing object stays missing", `{"properties":{"a":` + port + `}}`, `{}`, ""},
		{"behind a reference", `{"properties":{"a":{"allOf":[{"$ref":"#/$defs/a"}]}},"$defs":{"a":{"default":1}}}`, `{}`, `{"a":1}`},
		{"items", `{"prefixItems":[true],"items":` + port + `}`, `[{},{},{"port":1}]`, `[{},{"port":80},{"port":1}]`},
		{"items of draft 7", `{"$schema":"http://json-schema.org/draft-07/schema#","items":` + port + `}`, `[{}]`, `[{"port":80}]`},
		{"patterns", `{"properties":{"a":true},"patternProperties":{"^x":true},"additionalProperties":` + port + `}`,
			`{"a":{},"x":{},"b":{}}`, `{"a":{},"x":{},"b":{"port":80}}`},
		{"a condition sees defaults", `{"properties":{"tls":{"default":false}},"if":{"properties":{"tls":{"const":true}}},` +
			`"then":{"properties":{"port":{"default":443}}},"else":` + port + `}`, `{}`, `{"port":80,"tls":false}`},
		{"the branch that fits", `{"oneOf":[{"required":["file"],"properties":{"mode":{"default":1}}},` + port + `]}`, `{}`, `{"port":80}`},
		{"a dependent schema", `{"dependentSchemas":{"host":` + port + `}}`, `{"host":1}`, `{"host":1,"port":80}`},
		{"recursion", `{"properties":{"n":{"default":0},"next":{"$ref":"#"}}}`, `{"next":{}}`, `{"next":{"n":0},"n":0}`},
		{"YAML", servers, "# all\nweb:\n  since: 2020-01-01 # then\n  note: >\n    a\n    b\ndb: {x: 0x10}\n",
			"# all\nweb:\n  since: 2020-01-01 # then\n  note: |\n    a b\n  port: 80\ndb: {x: 0x10, port: 80}\n"},
		{"YAML that lacks nothing", port, "port:     1\n\n\n", ""},
		{"text in YAML", `{"properties":{"a":{"default":["no","1","true","1:20","word",1e3,null]}}}`, "b: 1",
			"b: 1\na:\n  - \"no\"\n  - \"1\"\n  - \"true\"\n  - \"1:20\"\n  - word\n  - 1e3\n  - null\n"},
		{"merged keys count", servers, "a: &a {port: 1}\nb:\n  <<: *a\nc: {}\n", "a: &a {port: 1}\nb:\n  <<: *a\nc: {port: 80}\n"},
		{"an alias is spelled out", `{"properties":{"b":` + port + `}}`, "a: &a {x: 1}\nb: *a\n", "a: &a {x: 1}\nb:\n  port: 80\n  x: 1\n"},
		{"an alias must not change", `{"properties":{"a":` + port + `}}`, "a: &a {x: 1}\nb: *a\n", "refused: /n: the defaults cannot be added"},
		{"too much", `{"items":{"properties":{"a":{"default":"` + strings.Repeat("x", 10_000) + `"}}}}`, "[" + strings.Repeat("{},", 200) + "{}]",
			"refused: /n: the defaults would add more than 1 MiB"},
	} {
		v, err := LoadWithDefaults(Rule{Schema: []byte(c.schema)})
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var got filledData
		err = v.Validate(t.Context(), sdk.Write{Filling: true, Listener: &got, Ops: []sdk.WriteOp{{Kind: sdk.OpCreate, Path: "/n", Data: []byte(c.data)}}})
		if err != nil && (c.want == "" || !strings.HasPrefix(err.Error(), c.want)) || err == nil && got.text != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.name, got.text, err, c.want)
		}
	}
}

func TestDefaultsThatCannotWorkAreRefused(t *testing.T) {
	for schema, want := range map[string]string{
		`{"type":"object","default":{}}`:                        "no property of the schema has a default",
		`{"properties":{"a":{"type":"string","default":null}}}`: `the default of "a" does not fit its schema`,
		`{"properties":{"a":{"$ref":"#","default":{}}}}`:        "nested more than 100 levels",
	} {
		if _, err := LoadWithDefaults(Rule{Schema: []byte(schema)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", schema, err, want)
		}
	}
}
