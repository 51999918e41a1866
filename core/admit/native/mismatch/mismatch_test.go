package mismatch

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
)

const poolFile = `file {name: "pool.proto" syntax: "proto3"
dependency: ["google/protobuf/duration.proto", "google/protobuf/wrappers.proto"]
enum_type {name: "Mode" value {name: "SAFE" number: 0} value {name: "FAST" number: 1}}
message_type {name: "Pool"
  field {name: "max_conns" number: 1 type: TYPE_INT64}
  field {name: "name" number: 2 type: TYPE_STRING}
  field {name: "mode" number: 3 type: TYPE_ENUM type_name: "Mode"}
  field {name: "key" number: 4 type: TYPE_BYTES}
  field {name: "next" number: 5 type: TYPE_MESSAGE type_name: "Pool"}
  field {name: "spares" number: 6 type: TYPE_MESSAGE type_name: "Pool" label: LABEL_REPEATED}
  field {name: "ports" number: 7 type: TYPE_MESSAGE type_name: "PortsEntry" label: LABEL_REPEATED}
  field {name: "wait" number: 8 type: TYPE_MESSAGE type_name: ".google.protobuf.Duration"}
  field {name: "limit" number: 9 type: TYPE_MESSAGE type_name: ".google.protobuf.Int32Value"}
  field {name: "token" number: 10 type: TYPE_STRING oneof_index: 0} oneof_decl {name: "secret"}
  nested_type {name: "PortsEntry" options {map_entry: true}
    field {name: "key" number: 1 type: TYPE_INT32 label: LABEL_OPTIONAL}
    field {name: "value" number: 2 type: TYPE_MESSAGE type_name: "Pool" label: LABEL_OPTIONAL}}}}`

func encode(t *testing.T, m proto.Message, text string) []byte {
	t.Helper()
	parseErr := prototext.Unmarshal([]byte(text), m)
	data, err := proto.Marshal(m)
	if err := cmp.Or(parseErr, err); err != nil {
		t.Fatal(err)
	}
	return data
}

func formatOf(t *testing.T, name string) document.Format {
	if name != "protobuf" {
		return document.Format{Name: name}
	}
	imports := prototext.Format(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(durationpb.File_google_protobuf_duration_proto),
		protodesc.ToFileDescriptorProto(wrapperspb.File_google_protobuf_wrappers_proto),
	}})
	return document.Format{Name: name, MessageType: "Pool", Descriptors: encode(t, new(descriptorpb.FileDescriptorSet), imports+poolFile)}
}

// find takes a rule that begins with { as a schema, and any other rule as an expression. So does accepts.
func find(f document.Format, rule string) []string {
	if rule[0] == '{' {
		return Find(f, []byte(rule), nil)
	}
	return Find(f, nil, []string{rule})
}

func accepts(t *testing.T, f document.Format, rule, text string) bool {
	t.Helper()
	r := native.Rule{Format: f.Name, Descriptors: f.Descriptors, MessageType: f.MessageType, CEL: rule, Objects: true}
	if rule[0] == '{' {
		r.Schema, r.CEL = []byte(rule), ""
	}
	v, err := native.Load(r)
	if err != nil {
		t.Errorf("%s: %v", rule, err)
		return false
	}
	data := []byte(text)
	if message, err := f.Message(); err == nil {
		data = encode(t, dynamicpb.NewMessage(message), text)
	}
	return v.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{{Kind: sdk.OpSetData, Path: "/a", Data: data, Key: true}}}) == nil
}

// mistakes holds rules that cannot tell good data from bad data. In a schema, «» marks the part that the advice replaces.
var mistakes = map[string][]struct{ rule, good, bad string }{
	"properties": {
		{`{"required": ["a.b"], "properties": {"a.b": {"maximum": 50}}}`, "a.b=50", "a.b=5000"},
		{`{"properties": {"a": {"type": "object", "properties": {"b": {"type": "integer", "maximum": 50}}}}}`, "c=1", "a.b=51"},
		{`{"properties": {"a": {"$ref": "#/$defs/a"}}, "$defs": {"a": {"type": "number", "minimum": 1}}}`, "a=1.5", "a=0.5"},
		{`{"properties": {"a": {«"type": "integer"»}}}`, "a=1", "a=x"},
		{`{"properties": {"a": {«"type": "boolean"»}}}`, "a=true", "a=x"},
		{`{"properties": {"a": {"not": {«"const": true»}}}}`, "a=false", "a=true"},
		{`{"properties": {"a": {"maxItems": 2}}}`, "a=x,y", "a=x,y,z"},
		{`{"patternProperties": {"size$": {"maximum": 5}}}`, "a.size=5\nb=x", "a.size=6"},
		{`{"properties": {"b": true}, "additionalProperties": {"multipleOf": 2}}`, "a=4\nb=x", "a=3"},
		{`new.debug != true`, "debug=false", "debug=true"},
		{`!new.debug`, "debug=false", "debug=true"},
		{`new.?debug.orValue(false) != true`, "a=1", "debug=true"},
		{`new.a.b.c <= 50`, "a.b.c=50", "a.b.c=51"},
		{`int(new.a.b) <= 50`, "a.b=50", "a.b=51"},
		{`!has(new.a.b)`, "c=1", "a.b=1"},
		{`0.5 > new.a`, "a=0.4", "a=0.6"},
		{`new.a <= "50"`, "a=9", "a=100"},
		{`new.a <= new.b`, "a=9\nb=10", "a=10\nb=9"},
		{`new.a * 2 < 9`, "a=4", "a=5"},
		{`!(new.a in [22, 23])`, "a=80", "a=22"},
		{`new.all(k, new[k] != 0)`, "a=1", "a=0"},
	},
	"protobuf": {
		{`{"properties": {«"maxConns"»: {"maximum": 50}}}`, "max_conns: 50", "max_conns: 51"},
		{`{"properties": {"spares": {"items": {"properties": {«"maxConns"»: {"maximum": 1}}}}}}`, "spares {}", "spares {max_conns: 2}"},
		{`{"properties": {"ports": {"additionalProperties": {«"required": ["name"]»}}}}`, "ports {value {name: 'a'}}", "ports {value {}}"},
		{`{«"required": ["spares"]»}`, "spares {}", "name: 'a'"},
		{`{"properties": {"max_conns": {"pattern": "^.$"}}}`, "max_conns: 5", "max_conns: 10"},
		{`{"properties": {"mode": {«"enum": [1]»}}}`, "mode: FAST", "mode: SAFE"},
		{`{"properties": {"mode": {"maximum": 0}}}`, "mode: SAFE", "mode: FAST"},
		{`{"properties": {"key": {"minLength": 4}}}`, "key: 'abcd'", "key: 'abc'"},
		{`{"properties": {"wait": {"maximum": 30}}}`, "wait {seconds: 30}", "wait {seconds: 31}"},
		{`{"properties": {"ports": {«"maxItems": 1»}}}`, "ports {key: 1}", "ports {key: 1} ports {key: 2}"},
		{`has(new.name)`, "name: 'a'", "max_conns: 5"},
		{`has(new.name) && size(new.name) < 5`, "name: 'a'", "max_conns: 5"},
		{`!has(new.next.mode)`, "next {}", "next {mode: FAST}"},
		{`"ports" in new`, "ports {}", ""},
		{`new.name != null`, "name: 'a'", ""},
		{`new.?maxConns.orValue(0) <= 50`, "max_conns: 50", "max_conns: 51"},
		{`new.?max_conns.orValue(5) >= 2`, "", "max_conns: 1"},
		{`new.max_conns != "5"`, "max_conns: 4", "max_conns: 5"},
		{`new.mode != 1`, "", "mode: FAST"},
		{`new.mode != "fast"`, "", "mode: FAST"},
		{`new.key != b"a"`, "key: 'b'", "key: 'a'"},
		{`size(new.key) >= 4`, "key: 'abcd'", "key: 'abc'"},
		{`new.spares.all(s, has(s.name))`, "spares {name: 'a'}", "spares {}"},
		{`!(22 in new.ports)`, "ports {key: 80}", "ports {key: 22}"},
		{`new.ports.all(p, p != 22)`, "ports {key: 80}", "ports {key: 22}"},
		{`new.ports.all(p, new.ports[p].maxConns < 2)`, "ports {value {}}", "ports {value {max_conns: 2}}"},
		{`new.wait <= "30s"`, "wait {seconds: 9}", "wait {seconds: 100}"},
		{`new.wait <= duration("30s")`, "wait {seconds: 9}", "wait {seconds: 100}"},
		{`new.wait.seconds <= 30`, "wait {seconds: 9}", "wait {seconds: 100}"},
		{`new.limit.value < 5`, "limit {value: 4}", "limit {value: 5}"},
	},
	"toml": {
		{`{"properties": {«"a.b.c": {"maximum": 5}»}}`, "a.b.c = 5", "a.b.c = 6"},
		{`{«"required": ["a.b"]»}`, "a.b = 5", "a.c = 5"},
		{`new["a.b"] <= 5`, "a.b = 5", "a.b = 6"},
		{`new.a == null`, "b = 1", "a = 1"},
		{`new.a != timestamp("2020-01-01T00:00:00Z")`, "a = 2021-01-01T00:00:00Z", "a = 2020-01-01T00:00:00Z"},
	},
	"yaml-documents": {
		{`{"required": ["kind"]}`, "kind: a", "kind: a\n---\nb: 1"},
		{`new.kind != "Secret"`, "kind: a", "kind: a\n---\nkind: Secret"},
		{`has(new.kind)`, "kind: a", "kind: a\n---\nb: 1"},
	},
	"json": {{`new.a < duration("1m")`, `{"a": "5s"}`, `{"a": "5m"}`}},
}

// follow returns a rule as its author would correct it after a warning.
func follow(marked, warning string) string {
	quoted := strings.Split(warning, "`")
	form := quoted[len(quoted)-2]
	before, rest, isMarked := strings.Cut(marked, "«")
	replaced, after, _ := strings.Cut(rest, "»")
	_, inner, _ := strings.Cut(replaced, ":")
	switch {
	case isMarked:
		return before + strings.Replace(form, "…", inner, 1) + after
	case marked[0] == '{' || !strings.Contains(marked, quoted[1]):
		return strings.Replace(form, "…", marked, 1)
	}
	return strings.Replace(marked, quoted[1], form, 1)
}

func TestTheSuggestedFormRefusesTheBadValue(t *testing.T) {
	for name, tests := range mistakes {
		f := formatOf(t, name)
		for _, test := range tests {
			works := func(rule string) bool { return accepts(t, f, rule, test.good) && !accepts(t, f, rule, test.bad) }
			rule := strings.NewReplacer("«", "", "»", "").Replace(test.rule)
			warnings := find(f, rule)
			if works(rule) || len(warnings) == 0 {
				t.Errorf("%s: %s is no mistake, or has no warning: %q", name, rule, warnings)
				continue
			}
			corrected := follow(test.rule, warnings[len(warnings)-1])
			if left := find(f, corrected); !works(corrected) || left != nil {
				t.Errorf("%s: %q leads to %s, which does not work or has warnings: %q", name, warnings, corrected, left)
			}
		}
	}
}

func TestCorrectRulesGetNoWarning(t *testing.T) {
	for name, rules := range map[string][]string{
		"properties": {
			`{"type": "object", "required": ["a.b"], "properties": {"a.b": {"type": "string", "maxLength": 2}}}`,
			`{"additionalProperties": {"anyOf": [{"type": "integer", "maximum": 9}, {"type": "string", "pattern": "^[0-9]$"}]}}`,
			`{"properties": {"a": {"enum": [true, "true", null]}}}`,
			`has(new.a) && new.a == old.a && size(new.a) < 5 && new.b.split(",").all(x, int(x) > 0)`,
			`int(new.?a.orValue(0)) < 5 && new.b + "x" != "1" && string(new.a) <= new.b && new.a >= "2020-01-01"`,
			`[1].all(new, new == 1) && params.a.b == 1 && (old == null || bool(new.a))`,
		},
		"protobuf": {
			`{"required": ["name", "next", "token"], "properties": {"name": {"minLength": 1}, "next": {"$ref": "#"}}}`,
			`{"required": ["max_conns", "mode"], "properties": {"max_conns": {"type": "integer", "minimum": 1}, "mode": {"const": "FAST"}}}`,
			`{"required": ["name"], "properties": {"name": {"$ref": "#/$defs/a"}}, "$defs": {"a": {"pattern": "^a"}}}`,
			`has(new.next) && has(new.token) && has(new.limit) && new.limit < 5 && size(new.key) > 0 && new.mode != 7`,
			`has(new.name) && new.max_conns > 0 && new.name.matches("^a")`,
			`!has(new.max_conns) || new.max_conns <= 50`,
			`!has(new.spares) || new.spares.all(s, s.mode in ["SAFE"])`, `new.spares[0].name == "a"`,
			`new.?next.?max_conns.orValue(5) < 9 && new.?name.orValue("") != "a"`,
			`new.?next.name.hasValue() && new.next.name != ""`,
		},
		"toml":           {`new.hosts["example.com"].port < 5 && has(new.a.b)`, `{"properties": {"a": {"maximum": 5}}}`},
		"yaml-documents": {`size(new) < 3 && new[0].kind == "a" && new.exists(d, d.n > 1)`},
		"":               {`new["a.b"] == null || new.a > 1 || new.ok`, `{"properties": {"a.b": {"maximum": 5}}}`},
	} {
		for _, rule := range rules {
			if warnings := find(formatOf(t, name), rule); warnings != nil {
				t.Errorf("%s: %s: %q", name, rule, warnings)
			}
		}
	}
}

func TestAWarningListsTheChoices(t *testing.T) {
	for rule, want := range map[string]string{
		`!has(new.size)`:     "use one of the fields max_conns, name, mode",
		`has(new.secret)`:    "use one of the fields token",
		`new.mode != "SLOW"`: `use one of ["SAFE", "FAST"]`,

		`{"additionalProperties": false}`:                            `"max_conns": {"const": 0}`,
		`{"dependentRequired": {"name": ["token"]}}`:                 "name is never missing",
		`{"x-kubernetes-validations": [{"rule": "has(self.name)"}]}`: `self.name != ""`,
	} {
		if got := fmt.Sprint(find(formatOf(t, "protobuf"), rule)); !strings.Contains(got, want) {
			t.Errorf("%s: %s", rule, got)
		}
	}
}

// A rule is vetted before the server checks it.
func TestInvalidRulesEndTheSearch(t *testing.T) {
	for _, rule := range []string{
		`{`, `{"$ref": "#"}`, `{"$ref": "#/a/9/%", "type": {}, "required": [{}], "enum": 1, "allOf": [1], "properties": []}`,
		`{"required": ["name"], "properties": {"name": {"allOf": [{"$ref": "#/properties/name"}, {"$ref": "#/properties/name"}]}}}`,
		`new.`, `has() || has(1) || new.all() || new.all(1, 2, 3) || orValue(1) || new.orValue() || size() > 1 || -new.a in 1`,
		`{"required": ["` + strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz", ""), `", "`) + `"]}`,
	} {
		for name := range mistakes {
			if warnings := find(formatOf(t, name), rule); len(warnings) > maxLines {
				t.Errorf("%s: %s: %d warnings", name, rule, len(warnings))
			}
		}
	}
}
