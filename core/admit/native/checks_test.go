package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// checks returns a rule with pairs of an expression and its message.
func checks(texts ...string) (r Rule) {
	for pair := range slices.Chunk(texts, 2) {
		r.Checks = append(r.Checks, expression.Check{CEL: pair[0], Message: pair[1]})
	}
	return r
}

func ratchet(r Rule) Rule {
	r.Ratchet = true
	return r
}

type verdictTest struct {
	rule Rule
	op   sdk.WriteOp
	want string // a part of the reason; "": the write is accepted
}

func checkVerdicts(t *testing.T, tests []verdictTest) {
	t.Helper()
	for i, test := range tests {
		if got := verdict(t, test.rule, test.op); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%d, %s%v%s on %s: got %q, want %q", i, test.rule.CEL, test.rule.Checks, test.rule.Schema, test.op.Data, got, test.want)
		}
	}
}

func withParams(op sdk.WriteOp, data string) sdk.WriteOp {
	op.Params, op.ParamsPath = &sdk.Node{Present: data != "", Data: []byte(data)}, "/limits"
	return op
}

func TestSeveralChecksQuoteValues(t *testing.T) {
	two := checks("new.n <= 5", "{{ new.n }} is above 5 in {{name}}", "new.port >= 1024", "")
	limited, optional := checks("new.n <= params.most", "at most {{ params.most }}"), Rule{CEL: "params == null || new.n <= params.most"}
	limited.Params, optional.Params, limited.Format = true, true, "json"
	both := checks("new.n != 3", "not three")
	both.Schema = []byte(`{"required": ["n"]}`)
	checkVerdicts(t, []verdictTest{
		{two, create(`{"n": 5, "port": 8080}`), ""},
		{two, create(`{"n": 6, "port": 80}`), "/a: 6 is above 5 in a"},
		{two, create(`{"n": 5, "port": 80}`), "/a: must satisfy new.port >= 1024"},
		{two, remove(`{"n": 6}`), ""},
		{checks("false", "{{ new }} {{ new.l[0] }} {{ '{{' }}"), create(`{"l": [1.5, "x"], "a": null}`), `{"a": null, "l": [1.5, "x"]} 1.5 {{`},
		{checks("false", "{{ new.none }} from {{ old.n }} to {{ new.n }}"), create(`{"n": 1}`), "/a: ? from ? to 1"},
		{checks("false", "{{ newText }}!"), create(strings.Repeat("x", 999)), "xxx…!"},
		{Rule{CEL: "false", Message: "{{ new.n }}"}, create(`{"n": 1}`), "/a: {{ new.n }}"},
		{limited, withParams(create(`{"n": 3}`), `{"most": 3}`), ""},
		{limited, withParams(create(`{"n": 3}`), "most: 3"), "/limits: must be JSON"},
		{limited, withParams(create(`{"n": 4}`), `{"most": 3}`), "/a: at most 3"},
		{limited, withParams(create(`{"n": 1}`), ""), "/limits has no parameters for the rule"},
		{limited, withParams(create(`{"n": 1}`), "{"), "/limits: must be JSON"},
		{optional, withParams(create(`{"n": 9}`), ""), ""},
		{optional, withParams(create(`{"n": 9}`), "most: 3"), "must satisfy"},
		{both, create(`{}`), "n"},
		{both, create(`{"n": 3}`), "not three"},
		{both, create(`{"n": 4}`), ""},
	})
}

func TestFunctionsOfKubernetes(t *testing.T) {
	data := create(`{"n": [3, 1, 2], "mixed": [1, 0.5], "s": ["a", "b"], "none": [], "m": {"b": 2, "a": 1}}`)
	for _, text := range []string{
		"new.n.sum() == 6 && new.mixed.sum() == 1.5 && new.none.sum() == 0 && new.n.min() == 1 && new.n.max() == 3",
		"new.s.isSorted() && !new.n.isSorted() && new.s.indexOf('b') == 1 && new.s.lastIndexOf('c') == -1 && new.s[0].indexOf('a') == 0",
		"sets.contains(new.n, [1, 2]) && !sets.equivalent(new.n, [1, 2]) && sets.intersects(new.n, [9, 1]) && !sets.contains(new.n, [9])",
		"new.s.join('-').replace('-', '+') == 'a+b' && new.s.join() == 'ab' && 'aaa'.replace('a', 'b', 2) == 'bba' && 'a12'.find('[0-9]+') == '12'",
		"'%s has %d'.format([new.s[0], new.n[0]]) == 'a has 3'",
		"isIP('10.0.0.1') && !isIP(new.s[0]) && cidr('10.0.0.0/8').containsIP('10.1.1.1') && ip('::1').family() == 6",
		"isURL('https://x.example:8/a') && !isURL('x') && url('https://x.example:8/a').getHostname() == 'x.example'",
		"quantity('1Gi').isGreaterThan(quantity('1G')) && quantity('500m') == quantity('.5') && quantity('2k').asInteger() == 2000 && !isQuantity('1x')",
		"!format.dns1123Label().validate('a-1').hasValue() && format.dns1123Subdomain().validate('a..b').hasValue()",
		"new.m.all(k, v, v > 0) && new.m.transformList(k, v, k) == ['a', 'b'] && new.m.transformMap(k, v, v + 1).a == 2",
	} {
		checkVerdicts(t, []verdictTest{{Rule{CEL: text}, data, ""}, {Rule{CEL: "!(" + text + ")"}, data, "/a: must satisfy"}})
	}
	long := create(strings.Repeat("x", 10_000))
	checkVerdicts(t, []verdictTest{
		{Rule{CEL: "newText.replace('', newText) == ''"}, long, "the text would have more than"},
		{Rule{CEL: "newText.split('').join(newText) == ''"}, long, "the text would have more than"},
		{Rule{CEL: "sets.contains(newText.split(''), newText.split(''))"}, long, "too large to compare"},
		{Rule{CEL: "new.s.sum() == 0"}, data, "sum needs numbers"},
	})
}

func TestLoopVariablesOfEarlierRulesKeepTheirNames(t *testing.T) {
	r := Rule{CEL: "new.all(params, params != null) && new.all(after, after > 0) && new.all(name, name < 3)"}
	if v, err := Load(r); err != nil || v.(*validator).reads != "none" {
		t.Fatalf("%+v, %v", v, err)
	}
	checkVerdicts(t, []verdictTest{{r, create("[1, 2]"), ""}, {r, create("[1, null]"), "must satisfy"}, {checks(r.CEL, ""), create("[1]"), ""}})
}

func TestRatchetSparesOnlyUnchangedFields(t *testing.T) {
	two := ratchet(checks("new == null || new.spec.n <= 5", "n", "has(new.owner) && new['owner'] != ''", "owner"))
	const bad = `{"spec": {"n": 9, "x": 1}}`
	checkVerdicts(t, []verdictTest{
		{two, set(bad, `{"spec": {"x": 2, "n": 9}, "y": 1}`), ""},
		{two, set(bad, `{"spec": {"n": 8}}`), "/a: n"},
		{two, set(bad, `{"spec": {"n": 9}, "owner": ""}`), "/a: owner"},
		{two, set(`{"spec": {"n": 1}, "owner": null}`, `{"spec": {"n": 1}}`), "/a: owner"},
		{two, create(bad), "/a: n"},
		{two, set("{", bad), "/a: n"},
		{two, set(bad, "{"), "must be JSON"},
		{two, set(bad, ""), "there is no data"},
		{checks("new.spec.n <= 5", "n"), set(bad, bad), "/a: n"},
		{ratchet(Rule{CEL: "new.spec.n <= 5"}), set(bad, `{"spec": {"n": 9}}`), ""},
		{ratchet(Rule{CEL: "new.spec.n > old.spec.n"}), set(bad, bad), "must satisfy"},
		{ratchet(Rule{CEL: "new.spec.n < 5 || 'sasl:dev' in caller"}), set(bad, bad), "must satisfy"},
		{ratchet(Rule{CEL: "path != '/a'"}), set(bad, bad), "must satisfy"},
		{ratchet(Rule{CEL: "size(newText) < 5"}), set(bad, bad+" "), "must satisfy"},
		{ratchet(Rule{CEL: "new.spec.all(k, new.spec[k] < 5)"}), set(bad, `{"spec": {"n": 9, "x": 7}}`), "must satisfy"},
	})
}

func TestMistakesInChecks(t *testing.T) {
	unused := checks("new.n > 0", "")
	unused.Params = true
	for want, r := range map[string]Rule{
		"check 2: line 1, column 1: undeclared reference to 'nwe'": checks("true", "", "nwe.n > 0", ""),
		"check 2: the expression is empty":                         checks("true", "", " ", ""),
		"message: {{ nwe }}: line 1, column 1: undeclared":         checks("true", "{{ nwe }}"),
		"message: {{ has no }}":                                    checks("true", "{{ new"),
		"only nodes that its check reads":                          checks("true", "{{ after.has('/x') }}"),
		"needs the key params":                                     checks("true", "{{ params }}"),
		"no expression uses the variable params":                   unused,
		"at most 64":                                               checks(slices.Repeat([]string{"true", ""}, 65)...),
		"find has a wrong regular expression":                      checks("newText.find('(') == ''", ""),
		"nested too deeply":                                        checks("[1]"+strings.Repeat(".map(x, {x: x})", 30)+" == []", ""),
	} {
		if _, err := Load(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// fakeTree has the data of nodes by their paths, and records the reads.
type fakeTree struct {
	nodes map[string]string
	reads []string
}

func (f *fakeTree) Get(path string) sdk.Node {
	f.reads = append(f.reads, path)
	data, present := f.nodes[path]
	return sdk.Node{Present: present, Data: []byte(data)}
}

func (f *fakeTree) Children(path string) (names []string) {
	for _, each := range slices.Sorted(maps.Keys(f.nodes)) {
		if parent, name := sdk.SplitPath(each); parent == path {
			names = append(names, name)
		}
	}
	return names
}

// heard collects warnings.
type heard []string

func (h *heard) Warn(op int, reason string) { *h = append(*h, fmt.Sprint(op, " ", reason)) }
func (h *heard) Fill(int, []byte)           {}

// judgeIn returns the reason of a refusal or the warnings, and the fuel.
func judgeIn(t *testing.T, tree *fakeTree, r Rule, ops ...sdk.WriteOp) (said string, fuel uint64) {
	t.Helper()
	v, err := Load(r)
	if err != nil {
		t.Fatal(err)
	}
	var warnings heard
	fuel, err = v.(*validator).Measure(t.Context(), sdk.Write{Ops: ops, Tree: tree, After: tree, Listener: &warnings})
	if rejection, ok := errors.AsType[*sdk.Rejection](err); ok {
		return rejection.Reason, fuel
	}
	return strings.Join(warnings, "; "), fuel
}

func TestReadsCostFuel(t *testing.T) {
	tree := &fakeTree{nodes: map[string]string{"/big": `"` + strings.Repeat("x", 5000) + `"`, "/empty": "", "/bad": "{"}}
	for text, want := range map[string]string{
		"before.has('/big') && !before.has('/none') && before.data('/empty') == null && before.text('/bad') == '{'": "",
		"after.children('/') == ['/bad', '/big', '/empty'] && after.children('/none') == []":                        "",
		"before.data('/none') == 1":          "/none does not exist",
		"before.data('/bad') == 1":           "/bad: must be JSON",
		"before.has('big')":                  "path",
		"before.data('/big') != '' || true":  "more than 4000 fuel",
		"before.has('/big') && new.n == 1.0": "",
	} {
		if got, _ := judgeIn(t, tree, Rule{CEL: text, Fuel: 4000}, create(`{"n": 1}`)); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	all := Rule{CEL: "after.children(parent).all(p, after.has(p))"}
	_, one := judgeIn(t, tree, all, create(""))
	if _, many := judgeIn(t, tree, all, slices.Repeat([]sdk.WriteOp{create("")}, 100)...); many != one {
		t.Errorf("a check of the parent takes %d fuel for one child, and %d for 100", one, many)
	}
}

func TestMessageChangesNoVerdict(t *testing.T) {
	data := create("[" + strings.Repeat("1,", 2000) + "1]")
	plain := checks("!before.has('/x')", "plain", "size(new) > 0", "")
	quoting := checks("!before.has('/x')", "{{ before.data('/x') }} {{ before.data('/y') }} {{ 1 / 0 }} {{ new.all(a, new.all(b, a == b)) }}", "size(new) > 0", "")
	plain.Checks[0].Warn, quoting.Checks[0].Warn = true, true
	tree := &fakeTree{nodes: map[string]string{"/x": "7", "/y": "8"}}
	_, want := judgeIn(t, tree, plain, data)
	tree.reads = nil
	if said, fuel := judgeIn(t, tree, quoting, data); said != "0 /a: 7 ? ? ?" || fuel != want || !slices.Equal(tree.reads, []string{"/x"}) {
		t.Errorf("said %q, with %d fuel instead of %d, after reading %q", said, fuel, want, tree.reads)
	}
}

func BenchmarkPlainExpression(b *testing.B) {
	v, err := Load(Rule{CEL: "new.replicas <= old.replicas + 2"})
	if err != nil {
		b.Fatal(err)
	}
	write := sdk.Write{Ops: []sdk.WriteOp{set(`{"replicas": 1}`, `{"replicas": 2}`)}}
	b.ReportAllocs()
	for b.Loop() {
		if err := v.Validate(b.Context(), write); err != nil {
			b.Fatal(err)
		}
	}
}
