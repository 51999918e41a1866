package weakness

import (
	"strings"
	"testing"
)

// expect fails unless the first weakness of a rule contains a text, or with "" unless the rule has none.
func expect(t *testing.T, r Rule, want string) {
	t.Helper()
	got := append(Find(r).Always, "")[0]
	if !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("%v %v %s %s%s%v: %q, want %q", r.Paths, r.Kinds, r.Builtin, r.Settings, r.Schema, r.Expressions, got, want)
	}
}

func TestPatternsThatMissTheirNodes(t *testing.T) {
	for pattern, want := range map[string]string{
		"/": "", "/**": "", "/*/a": "", "/groves/*": "", "/a/*.json": "", "/a/.*.json": "", "/a b/c,d/*": "", "/c++/$x": "", "/büro/*": "",
		"/grove": "no rule judges", "/grove/validators/*": "no rule judges", "/zookeeper/**": "no rule judges",
		"/a/../b": "no valid path", "/./a": "no valid path", "/a/*\r": "no valid path",
		"/a/*,/b/*": "each pattern by itself", "/a/* /b/*": "each pattern by itself",
		"/a/* ": "space", "/a\u200b/*": "invisible", "/a/*'": "quote",
		"/a/{b,c}": "as it is written", "/a/?": "as it is written", "/a/[0-9]*": "as it is written", "/a/.*": "as it is written",
		"/a/(b|c)": "as it is written", "/a/#": "as it is written", "/a/b$": "as it is written",
	} {
		expect(t, Rule{Paths: []string{"/fine", pattern}}, want)
	}
}

func TestKindsThatTheValidatorNeverJudges(t *testing.T) {
	for _, test := range []struct{ builtin, settings, kinds, want string }{
		{"typed", "", "set", ""},
		{"typed", "", "create set delete acl", ""},
		{"typed", "", "create delete", "accepts every delete, and judges only create, set"},
		{"naming", "", "set", "accepts every set"},
		{"immutable", "", "set delete", ""},
		{"immutable", "deletable", "delete", "accepts every delete"},
		{"immutable", "", "acl", "accepts every acl"},
		{"monotonic", "", "create delete", "compares no numbers"},
		{"size", "/a - 3", "set", "counts no children"},
		{"references", "", "create delete", "lets a set name anything"},
		{"owner", "", "set delete", "any ACL"},
	} {
		expect(t, Rule{Paths: []string{"/**"}, Kinds: strings.Fields(test.kinds), Builtin: test.builtin, Settings: []byte(test.settings)}, test.want)
	}
	schema := Rule{Kinds: []string{"set", "delete"}, Schema: []byte(`{"type": "object"}`)}
	expect(t, schema, "accepts every delete")
	schema.Expressions = []string{"op != 'delete' || !old.locked"}
	expect(t, schema, "")
}

func TestSettingsThatNeverCount(t *testing.T) {
	for _, test := range []struct{ builtin, paths, settings, want string }{
		{"typed", "/a/**", "/a/**/port port\n# /a/b int\n/a/*_on bool\n/a/** json", ""},
		{"typed", "/a/**", "/a/* json\n/a/** text", ""},
		{"typed", "/a/**", "/a/**/* json\n/a/** text", ""},
		{"typed", "/a/**", "/a/** json\n\n/a/*/port port", "line 3 never counts, because line 1"},
		{"typed", "/a/*", "/a/p* text\n/a/port* port", "line 2 never counts"},
		{"typed", "/a/*", "/a/* int\n/b/* int", "line 2 needs the writes to /b/*"},
		{"typed", "/a/*", "/*/*/port port", "line 1 needs the writes"},
		{"typed", "/a/*x", "/a/y* int", ""},
		{"typed", "/a/* /b/*", "/a/* int", `check nothing that "/b/*" matches`},
		{"typed", "/a/*", "/a/[ab] int", "as it is written"},
		{"typed", "/a/*", "/a/* match a)|(b", "parentheses"},
		{"naming", "/a/*", "a)|(b", "parentheses"},
		{"naming", "/a/*", "(a)|(b)", ""},
		{"size", "/group/*", "/group - 100", ""},
		{"size", "/group", "/group - 100", "needs the writes to /group/*"},
		{"size", "/group/*", "/group 10 100", "needs the writes to /group,"},
		{"size", "/a/**", "/a/** 10\n/a - 100", "line 2 never counts"},
		{"size", "/a/**", "/a/big -\n/a/** 10", ""},
		{"size", "/a/**", "/a/** - -", "check nothing"},
		{"references", "/routes/* /services/*", "", ""},
		{"references", "/**", "/a /b", ""},
		{"references", "/routes/*", "", "needs all writes to /services/*"},
		{"references", "/a/x* /b/*", "/a\n/b", "needs all writes to /a/*"},
		{"references", "/**", "/a/ /b", "slash at its end"},
		{"json-schema", "/a/*", `[{"path": "/a/free", "schema": true}, {"path": "/a/*", "schema": {"type": "object"}}]`, ""},
		{"json-schema", "/a/*", `[{"path": "/**", "schema": {"type": "object"}}, {"path": "/a/b", "schema": false}]`, "schema 2 never counts"},
		{"json-schema", "/a/*", `{"host": "db1"}`, "accepts all data"},
		{"json-schema", "/a/*", `{"x-kubernetes-validations": [{"rule": "false"}]}`, "install that schema with --schema"},
	} {
		expect(t, Rule{Paths: strings.Fields(test.paths), Builtin: test.builtin, Settings: []byte(test.settings)}, test.want)
	}
}

func TestExpressionsThatAreNeverFalse(t *testing.T) {
	for _, test := range []struct{ text, kinds, want string }{
		{"false", "", ""},
		{"new.n <= old.n + 2", "", ""},
		{"new.n <= 10 && new.n <= old.n + 2", "create set", ""},
		{"op != 'delete' || !old.locked", "", ""},
		{"old == null ? new.n == 0 : new.n > old.n", "create set", ""},
		{"new != null", "create", ""},
		{"'sasl:ops' in caller || 'super' in caller", "acl", ""},
		{"new.?n.orValue(old.n) > 0", "create", ""},
		{"new.op == 'update' && new.path == 'x'", "", ""},
		{"true", "", "is never false"},
		{"new.n > 0 || true", "", "is never false"},
		{"new.n <= old.n + 2", "create", "never false for create: a create has no old data"},
		{"new.n <= old.n + 2", "create set", "accepts every create"},
		{"!has(new.locked)", "delete", "never false for delete"},
		{"newText.matches('^a')", "acl", "never false for acl"},
		{"new.all(x, x > 0)", "delete", "never false"},
		{"op != 'delete' || !new.locked", "", "never false"},
		{"op == 'create' ? new.n > old.n : true", "", "never false"},
		{"old == null || new.n > 0", "create", "never false"},
		{"op in ['create', 'set'] || new.n > 0", "", "never false"},
		{"new.n > 0 && (op != 'delete' || !new.locked)", "", "part 2 of &&"},
		{"op != 'update' || new.n > old.n", "", "op is never 'update'"},
		{"!(op in ['set', 'setData'])", "", "op is never 'setData'"},
		{"path != '/a/*' || new.n > 0", "", "is no path"},
		{"!path.startsWith('prod') || new.n > 0", "", "is no path"},
		{"!('guest' in caller)", "", "caller never has 'guest'"},
	} {
		expect(t, Rule{Kinds: strings.Fields(test.kinds), Expressions: []string{test.text}}, test.want)
	}
}
