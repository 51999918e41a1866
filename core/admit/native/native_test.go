package native

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func create(data string) sdk.WriteOp {
	return sdk.WriteOp{Kind: sdk.OpCreate, Path: "/a", Data: []byte(data), Old: new(sdk.Node)}
}

func set(old, data string) sdk.WriteOp {
	return sdk.WriteOp{Kind: sdk.OpSetData, Path: "/a", Data: []byte(data), Old: &sdk.Node{Present: true, Data: []byte(old)}}
}

func remove(old string) sdk.WriteOp {
	return sdk.WriteOp{Kind: sdk.OpDelete, Path: "/a", Old: &sdk.Node{Present: true, Data: []byte(old)}}
}

// verdict returns the reason for which a rule refuses a write, or "".
func verdict(t testing.TB, r Rule, ops ...sdk.WriteOp) string {
	t.Helper()
	v, err := Load(r)
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	err = v.Validate(t.Context(), sdk.Write{Ops: ops, Identities: []sdk.Identity{{Scheme: "sasl", ID: "ops"}}})
	if rejection, ok := errors.AsType[*sdk.Rejection](err); ok {
		return rejection.Reason
	} else if err != nil {
		t.Fatalf("the validator has failed: %v", err)
	}
	return ""
}

func TestVerdicts(t *testing.T) {
	growth := Rule{CEL: "new.replicas <= old.replicas + 2", Message: "two at a time"}
	port := Rule{Schema: []byte(`{"type": "object", "required": ["port"], "properties": {"port": {"type": "integer", "maximum": 65535}}}`)}
	strict := Rule{Schema: port.Schema, Format: "json"}
	draft7 := Rule{Schema: []byte(`{"$schema": "http://json-schema.org/draft-07/schema#", "items": [{"type": "string"}], "additionalItems": false}`)}
	for _, test := range []struct {
		rule Rule
		op   sdk.WriteOp
		want string
	}{
		{growth, set(`{"replicas": 1}`, `{"replicas": 3}`), ""},
		{growth, set(`{"replicas": 1}`, `{"replicas": 4}`), "/a: two at a time"},
		{growth, set(`replicas: 1`, `replicas: 3.5`), "/a: two at a time"},
		{growth, create(`{"replicas": 9}`), ""},
		{growth, create(""), ""},
		{growth, remove(`{"replicas": 9}`), ""},
		{growth, set(`{`, `{"replicas": 9}`), ""},
		{growth, set(`{"replicas": 1}`, ""), "there is no data"},
		{growth, set(`{"replicas": 1}`, `{}`), "/a: no such key: replicas: two at a time"},
		{growth, set(`{"replicas": 1}`, `{"replicas": 9, "replicas": 1}`), `the key "replicas" twice`},
		{Rule{CEL: "new.n < 5 && new.n >= old.n"}, create(`{"n": 5}`), "must satisfy new.n < 5"},
		{Rule{CEL: "old.n < 5 && new.n > 0 && new.name != ''"}, create(`{"n": 1}`), "no such key: name"},
		{Rule{CEL: "old.n < 5 && new.n > 0 && new.name != ''"}, create(`{"n": 1, "name": "a"}`), ""},
		{Rule{CEL: "new.all(x, old.n > 0 && x.n > 0)"}, create(`[{"n": 1}, {}]`), "no such key: n"},
		{Rule{CEL: "!(old.a && new.b) && (old.c || new.b == false)"}, create(`{"b": true}`), ""},
		{Rule{CEL: "old == null ? new.n == 0 : true"}, create(`{"n": 1}`), "must satisfy"},
		{Rule{CEL: "old == null ? new.n == 0 : true"}, create(`{"n": 0}`), ""},
		{Rule{CEL: "op != 'delete' || !old.locked"}, remove(`locked: true`), "must satisfy"},
		{Rule{CEL: "'sasl:ops' in caller && path == '/a' && newText.matches('^x+$') && size(newBytes) == 2"}, create("xx"), ""},
		{Rule{CEL: "'sasl:dev' in caller"}, create(""), "must satisfy"},
		{Rule{CEL: "'digest:ci:5jf4fFPWMzrPHEz+jAoyBQVl08g=' in caller"}, create(""), "must satisfy 'digest:ci:…' in caller"},
		{Rule{CEL: "'digest:ci:' + '5jf4fFPWMzrPHEz+jAoyBQVl08g=' in caller"}, create(""), "must satisfy 'digest:ci:' + '…' in caller"},
		{Rule{CEL: "caller.exists(c, c.endsWith('ci:5jf4fFPWMzrPHEz+jAoyBQVl08g='))"}, create(""), "c.endsWith('ci:…'))"},
		{Rule{CEL: "newText == '5jf4fFPWMzrPHEz+jAoyBQVl08g='"}, create("x"), "== '5jf4fFPWMzrPHEz+jAoyBQVl08g='"},
		{Rule{CEL: "new.?n.orValue(1) == 1 && !has(new.m)"}, create(`{}`), ""},
		{Rule{CEL: "new.map(k, k) == ['a', 'b', 'c', 'd'] && {'z': 1, 'y': 2}.map(k, k)[0] == 'y'"}, create(`{"d":1,"c":1,"a":1,"b":1}`), ""},
		{Rule{CEL: "new.n"}, create(`{"n": 1}`), "not true or false"},
		{Rule{CEL: "newText == 'x'"}, create("\xff"), "not UTF-8"},

		{port, create(`{"port": 80}`), ""},
		{port, create("port: 80\nsince: 2026-01-01\n"), ""},
		{port, create("base: &b {port: 80}\n<<: *b\n"), ""},
		{port, create(""), ""},
		{port, remove("x"), ""},
		{port, set("", ""), ""},
		{port, set("{}", ""), "must be JSON or YAML: there is no data"},
		{port, create(`{"port": 80000}`), "/a: /port maximum"},
		{port, create("port: '80'"), "/a: /port got string, want integer"},
		{port, create(`{"port": 80,}`), "must be JSON: line 1"},
		{port, create("port: 80\nport: 81"), `line 2: the mapping has the key "port" twice`},
		{port, create("port: 80\n---\nport: x"), "more than one document"},
		{port, create("\uFEFF{}"), "byte-order mark"},
		{port, create(strings.Repeat("[", 200) + strings.Repeat("]", 200)), "nested more than 100"},
		{port, create("a: &a [*a]"), "must be JSON or YAML"},
		{strict, create("port: 80"), "must be JSON: line 1"},
		{draft7, create(`["a"]`), ""},
		{draft7, create(`["a", "b"]`), "additionalItem"},

		{Rule{Builtin: "typed", Settings: []byte("/a port")}, create("80800"), "must be a port"},
		{Rule{Builtin: "monotonic"}, set("5", "4"), "must grow, and is 5"},
	} {
		if got := verdict(t, test.rule, test.op); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s%s%s, %q: %q, want %q", test.rule.CEL, test.rule.Schema, test.rule.Builtin, test.op.Data, got, test.want)
		}
	}
}

func TestMistakesAreRefusedWithTheirPlace(t *testing.T) {
	for want, rule := range map[string]Rule{
		"cel: line 2, column 3: undeclared reference to 'nwe'":      {CEL: "true &&\n  nwe.a"},
		"cel: line 1, column 9: Syntax error":                       {CEL: "new.a <="},
		"must be true or false, and has the type string":            {CEL: "path"},
		"line 1, column 13: matches has a wrong regular expression": {CEL: "path.matches('(')"},
		"matches needs a text in quotes":                            {CEL: "path.matches(newText)"},
		"nest fewer loops":                                          {CEL: "new.all(a, new.all(b, new.all(c, a == b || b == c)))"},
		"schema: not a valid schema: /properties/a/minimum":         {Schema: []byte(`{"properties": {"a": {"minimum": "1"}}}`)},
		"a schema can only refer to itself":                         {Schema: []byte(`{"$ref": "file:///no/such/schema.json"}`)},
		`builtin: "tpyed" is none of immutable, json-schema`:        {Builtin: "tpyed"},
		"settings of typed: line 1":                                 {Builtin: "typed", Settings: []byte("/a colour")},
	} {
		if _, err := Load(rule); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// hosts returns a document with a list of so many hosts. 22,000 of them fill a node.
func hosts(count int) string {
	entries := make([]string, count)
	for i := range entries {
		entries[i] = fmt.Sprintf(`{"name":"host-%05d.example.com","weight":%d}`, i, i%1000)
	}
	return `{"hosts":[` + strings.Join(entries, ",") + `]}`
}

var hostRules = map[string]Rule{
	"schema": {Schema: []byte(`{"properties":{"hosts":{"items":{"required":["name"],"properties":{"name":{"type":"string"},"weight":{"type":"integer"}}}}}}`)},
	"cel":    {CEL: "new.hosts.all(h, h.name.matches('^[a-z0-9.-]+$') && h.weight >= 0) && size(new.hosts.map(h, h.name)) > 0"},
}

func TestFuelIsLinearAndEnoughForTheLargestNode(t *testing.T) {
	for name, rule := range hostRules {
		v, err := Load(rule)
		if err != nil {
			t.Fatal(err)
		}
		small, _ := v.(*validator).Measure(t.Context(), sdk.Write{Ops: []sdk.WriteOp{create(hosts(2_200))}})
		large, err := v.(*validator).Measure(t.Context(), sdk.Write{Ops: []sdk.WriteOp{create(hosts(22_000))}})
		if err != nil || small == 0 || large > 11*small {
			t.Errorf("%s: fuel %d, and %d for ten times the size: %v", name, small, large, err)
		}
	}
}

func TestCostThatGrowsFasterThanTheDataEnds(t *testing.T) {
	list := "[" + strings.Repeat("1,", 20_000) + "2]"
	for _, text := range []string{
		"new.all(a, !(3 in new))",
		"new.all(a, new == new)",
		"[new]" + strings.Repeat(".map(a, [a, a])", 12) + " != []",
		"[newText]" + strings.Repeat(".map(a, a + a)", 12) + " == ['']",
	} {
		if got := verdict(t, Rule{CEL: text, Fuel: 1_000_000}, create(list)); !strings.Contains(got, "more than 1000000 fuel") {
			t.Errorf("%s: %q", text, got)
		}
	}
	laughs := "a0: &a0 [x, x]\n"
	for i := range 40 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	if got := verdict(t, hostRules["schema"], create(laughs)); !strings.Contains(got, "aliases make it too large") {
		t.Error(got)
	}
}

// BenchmarkSizes shows that the time for a byte does not depend on the size of the document.
func BenchmarkSizes(b *testing.B) {
	for name, rule := range hostRules {
		for _, count := range []int{2, 220, 22_000} {
			b.Run(fmt.Sprint(name, "/", count), func(b *testing.B) {
				v, err := Load(rule)
				write := sdk.Write{Ops: []sdk.WriteOp{create(hosts(count))}}
				b.SetBytes(int64(len(write.Ops[0].Data)))
				for err == nil && b.Loop() {
					err = v.Validate(b.Context(), write)
				}
				if err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}
