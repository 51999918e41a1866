package schema

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// conditions has two branches that lead back to it.
const conditions = `{"oneOf": [{"type": "string"},
	{"type": "object", "properties": {"op": {"enum": ["and", "or"]}, "args": {"items": {"$ref": "#"}}}},
	{"type": "object", "properties": {"op": {"const": "not"}, "args": {"items": {"$ref": "#"}}, "on": {"default": true}}}]}`

func negated(times int, inner string) string {
	return strings.Repeat(`{"op": "not", "args": [`, times) + inner + strings.Repeat("]}", times)
}

func schemaOf(t *testing.T, text string) *Schema {
	t.Helper()
	s, err := Compile([]byte(text))
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

func valueOf(t *testing.T, text string) any {
	t.Helper()
	value, err := ParseJSON([]byte(text))
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return value
}

func TestARecursiveSchemaJudgesDeepValuesAtALowAndFixedCost(t *testing.T) {
	s := schemaOf(t, conditions)
	good := valueOf(t, negated(49, `"staff"`))
	cost := s.Cost(good)
	for range 10 {
		if s.Check(good) != "" || cost > 10_000 || s.Cost(good) != cost {
			t.Fatalf("%q at the costs %d and %d", s.Check(good), cost, s.Cost(good))
		}
	}
	got := s.Check(valueOf(t, negated(49, "7")))
	if got != strings.Repeat("/args/0", 49)+" got number, want object; got number, want string" {
		t.Error(got)
	}
}

func TestAMeteredSchemaStopsAtTheFuelOfTheWrite(t *testing.T) {
	s, data := schemaOf(t, conditions), negated(5, `"staff"`)
	op := sdk.WriteOp{Kind: sdk.OpSetData, Path: "/a", Data: []byte(data)}
	needed := 2 * s.Cost(valueOf(t, data))
	for fuel := range needed + 1 {
		c := Checker{For: func(*sdk.WriteOp) *Schema { return s }, Parse: ParseJSON, Fuel: fuel}
		cost, err := c.Judge(&sdk.Write{Ops: []sdk.WriteOp{op, op}})
		if strings.Contains(fmt.Sprint(err), "raise the rule's fuel") != (fuel < needed) || cost > fuel+200 {
			t.Fatalf("with %d of %d fuel: %v at the cost %d", fuel, needed, err, cost)
		}
	}
}

func TestAValueDoesNotPayForTheWidePartOfASchemaThatItDoesNotUse(t *testing.T) {
	s := schemaOf(t, `{"items": {"type": "integer"}, "properties": {"a": {"anyOf": [true`+strings.Repeat(", true", 200)+`]}}}`)
	for _, test := range []struct {
		count      bool
		last, want string
	}{{false, "1", "more than 5000 fuel"}, {true, "1", "<nil>"}, {true, "null", "/100 got null"}} {
		c := Checker{For: func(*sdk.WriteOp) *Schema { return s }, Parse: ParseJSON, Fuel: 5000, Count: test.count}
		data := "[" + strings.Repeat("1,", 100) + test.last + "]"
		_, err := c.Judge(&sdk.Write{Ops: []sdk.WriteOp{{Kind: sdk.OpSetData, Path: "/a", Data: []byte(data)}}})
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestReferencesThatDoubleAreCheap(t *testing.T) {
	doubling := `"d60": {"type": "integer"}`
	for i := range 60 {
		doubling += fmt.Sprintf(`, "d%d": {"allOf": [{"$ref": "#/$defs/d%d"}, {"$ref": "#/$defs/d%[2]d"}]}`, i, i+1)
	}
	s := schemaOf(t, `{"properties": {"a": {"$ref": "#/$defs/d0"}, "b": {"$ref": "#/$defs/d0", "default": 1}}, "$defs": {`+doubling+`}}`)
	got, _ := s.checkChange(valueOf(t, `{"a": "x"}`), valueOf(t, `{"a": "x", "b": "y"}`), "all of it", DefaultFuel)
	if got != "/b got string, want integer" {
		t.Errorf("with a ratchet: %q", got)
	}
	if _, err := s.Defaults(); err != nil {
		t.Error(err)
	}
}

func TestLongChainsOfReferencesDoNotFillTheStack(t *testing.T) {
	chain := `"d200": {"pattern": "(?!a)", "items": {"$ref": "#"}}`
	for i := range 200 {
		chain += fmt.Sprintf(`, "d%d": {"$ref": "#/$defs/d%d"}`, i, i+1)
	}
	s := schemaOf(t, `{"$ref": "#/$defs/d0", "$defs": {`+chain+`}}`)
	for depth, refused := range map[int]bool{40: false, 60: true} {
		got := s.Check(valueOf(t, strings.Repeat("[", depth)+strings.Repeat("]", depth)))
		if (got != "") != refused {
			t.Errorf("%d levels: %q", depth, got)
		}
	}
}

func TestARecursiveSchemaFillsInDefaults(t *testing.T) {
	d, err := schemaOf(t, conditions).Defaults()
	if err != nil {
		t.Fatal(err)
	}
	value := valueOf(t, negated(40, `"staff"`))
	_, _, err = d.Fill(value, DefaultFuel)
	if err != nil || strings.Count(fmt.Sprint(value), "on:true") != 40 {
		t.Errorf("%v, %v", value, err)
	}
}

func TestReasons(t *testing.T) {
	const service = `{"type": "object", "required": ["name"], "properties": {"port": {"type": "integer"}, "tls": {"required": ["key"]}}}`
	const three = "/tls missing property 'key'; /port got string, want integer; / missing property 'name'"
	for _, test := range []struct{ schema, value, want string }{
		{service, `{"port": "x", "tls": {}}`, three},
		{`{"oneOf": [{"type": "string"}, ` + service + `]}`, `{"port": "x", "tls": {}}`, three},
		{`{"pattern": "(?!a)", "allOf": [` + service + `]}`, `{"port": "x", "tls": {}}`, three},
		{`{"items": false}`, `[0, 1, 2, 3, 4, 5, 6]`, "/0 is not allowed; /1 is not allowed; /2 is not allowed; /3 is not allowed; /4 is not allowed; and more"},
		{`{"items": {"propertyNames": {"maxLength": 1}}}`, `[{"ab": 1}]`, "/0 invalid propertyName 'ab'"},
		{`{"items": {"pattern": "^(?!local$)"}}`, `["locals", "local"]`, "/1 'local' does not match pattern '^(?!local$)'"},
		{`{"pattern": "(?!a)", "items": {"format": "regex"}}`, `["(?=b)(b)\\1"]`, ""},
		{`{"pattern": "(?!a)", "$ref": "https://json-schema.org/draft/2020-12/schema"}`, `{"not": {"title": 1}}`, "/not/title got number, want string"},
	} {
		s := schemaOf(t, test.schema)
		for range 10 {
			got := s.Check(valueOf(t, test.value))
			if got != test.want {
				t.Errorf("%s on %s: %q, want %q", test.schema, test.value, got, test.want)
				break
			}
		}
	}
}

// expand replaces each @ in one of some forms by another one, and at the last level by one of the leaves.
func expand(r *rand.Rand, depth int, forms, leaves []string) string {
	if depth == 0 || r.IntN(6) == 0 {
		return leaves[r.IntN(len(leaves))]
	}
	text := forms[r.IntN(len(forms))]
	for strings.Contains(text, "@") {
		text = strings.Replace(text, "@", expand(r, depth-1, forms, leaves), 1)
	}
	return text
}

func TestAnEvaluationAgreesWithTheLibrary(t *testing.T) {
	const common = `{"allOf":[@,@]} {"anyOf":[@,@]} {"oneOf":[@,@]} {"not":@} {"if":@,"then":@,"else":@} {"items":@} {"contains":@}
		{"contains":@,"minContains":0,"maxContains":1} {"contains":@,"minContains":2} {"properties":{"a":@}} {"propertyNames":@}
		{"properties":{"a":@},"patternProperties":{"b":@},"additionalProperties":@} {"dependencies":{"a":@,"b":["c"]}}
		{"dependentSchemas":{"a":@}} {"anyOf":[@,@],"unevaluatedProperties":@} {"anyOf":[@,@],"unevaluatedItems":@}
		{"if":@,"unevaluatedProperties":false,"unevaluatedItems":false} `
	leaves := strings.Fields(`true false {"type":"object"} {"type":"integer"} {"const":"a"} {"enum":[1,"b"]} {"required":["a"]} {"minimum":2}
		{"maximum":1} {"exclusiveMinimum":1} {"exclusiveMaximum":2} {"multipleOf":2} {"minLength":2} {"maxLength":1} {"pattern":"b"}
		{"minItems":2} {"maxItems":1} {"uniqueItems":true} {"minProperties":2} {"maxProperties":1} {"dependentRequired":{"a":["b"]}}
		{"format":"date"} {"items":{"$ref":"#","minimum":2}} {"properties":{"a":true}}`)
	for draft, own := range map[string]string{
		"draft-07": `{"items":[@],"additionalItems":@}`, "draft/2019-09": `{"items":[@],"additionalItems":@} {"items":[@]}`,
		"draft/2020-12": `{"prefixItems":[@],"items":@} {"prefixItems":[@]}`,
	} {
		r := rand.New(rand.NewPCG(1, 2))
		for range 150 {
			// The lookahead, which every text matches, makes the schema metered.
			text := fmt.Sprintf(`{"$schema": "https://json-schema.org/%s/schema", "pattern": "(?=)", "allOf": [%s]}`,
				draft, expand(r, 2, strings.Fields(common+own), leaves))
			s := schemaOf(t, text)
			for range 20 {
				value := valueOf(t, expand(r, 2, strings.Fields(`@ [@] [@,@] {"a":@} {"a":@,"b":@} {"b":@,"c":@}`), strings.Fields(`1 2 "a" "bb" [] {}`)))
				want := s.compiled.Validate(value)
				_, explained := s.explain(value)
				if (s.Check(value) == "") != (want == nil) || (explained == nil) != (want == nil) {
					t.Fatalf("%s on %v: %q, and the library says %v", text, value, s.Check(value), want)
				}
			}
		}
	}
}
