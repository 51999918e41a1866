package native

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/document"
)

// crd returns a rule with a schema in YAML, in which RULES stands for x-kubernetes-validations.
func crd(t *testing.T, text string) Rule {
	t.Helper()
	value, err := document.Parser("yaml")([]byte(strings.ReplaceAll(text, "RULES", "x-kubernetes-validations")))
	if err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return Rule{Schema: data, Strict: true}
}

func TestValidationsOfACRD(t *testing.T) {
	span := crd(t, `RULES: [{rule: self.least <= self.most, message: least is above most, fieldPath: .least, reason: FieldValueForbidden,
  messageExpression: "'%d is above %d %s'.format([self.least, self.most, self.unit])"}]`)
	ports := crd(t, `
properties:
  ports:
    x-kubernetes-list-type: map
    x-kubernetes-list-map-keys: [name]
    items: {properties: {port: {RULES: [{rule: self >= 1024, message: low}, {rule: self == oldSelf, message: fixed}]}}}
  hosts: {items: {RULES: [{rule: "!isIP(self)", message: no name}]}}
  tags: {x-kubernetes-list-type: set, RULES: [{rule: self == oldSelf}]}
  env: {additionalProperties: {RULES: [{rule: size(self) < 3}]}}`)
	typed := crd(t, `
properties: {kind: {default: Service}, share: {type: number}, until: {format: date-time}}
RULES: [{rule: "self.kind == 'Service' && self.share * 2.0 <= 2.0 && self.until > timestamp('2020-01-01T00:00:00Z')"},
  {rule: "self.a__dash__b == 1 && has(self.__namespace__) && self.?c__dot__d.orValue(0) == 2", message: names}]`)
	first := crd(t, `RULES: [{rule: "oldSelf.hasValue() ? self.n >= oldSelf.value().n : self.n == 0", optionalOldSelf: true, message: count}]`)
	nested := crd(t, `
$defs: {part: {allOf: [{RULES: [{rule: self.n > 0}]}], properties: {next: {$ref: "#/$defs/part"}}}}
properties: {top: {$ref: "#/$defs/part"}, RULES: {type: string}}`)
	endless := crd(t, `{properties: {next: {$ref: "#", default: {}}}, RULES: [{rule: "true"}]}`)
	earlier := span
	earlier.Strict = false
	const web, low = `{"ports": [{"name": "web", "port": 8080}]}`, `{"ports": [{"name": "a", "port": 80}], "hosts": ["::1", "b"]}`
	checkVerdicts(t, []verdictTest{
		{span, create(`{"least": 1, "most": 1}`), ""},
		{span, create(`{"least": 5, "most": 1, "unit": "s"}`), "/a: /least: forbidden: 5 is above 1 s"},
		{span, create(`{"least": 5, "most": 1}`), "forbidden: least is above most"},
		{span, create(`{"least": 5}`), "no such key: most: least is above most"},
		{span, create(""), ""},
		{span, remove(`{"least": 5}`), ""},
		{earlier, create(`{"least": 5, "most": 1}`), ""},

		{ports, create(`{}`), ""},
		{ports, create(`{"ports": [{"name": "a", "port": 8080}, {"name": "b", "port": 80}]}`), "/a: /ports/1/port: low"},
		{ports, set(web, `{"ports": [{"name": "new", "port": 9000}, {"name": "web", "port": 8080}]}`), ""},
		{ports, set(web, `{"ports": [{"name": "new", "port": 8080}, {"name": "web", "port": 9000}]}`), "/ports/1/port: fixed"},
		{ports, set("{", web), ""},
		{ports, set(`{"tags": ["a", "b"]}`, `{"tags": ["b", "a"]}`), ""},
		{ports, set(`{"tags": ["a", "b"]}`, `{"tags": ["b", "c"]}`), "/tags: must satisfy self == oldSelf"},
		{ports, create(`{"env": {"a": "x", "b/c": "long"}}`), "/env/b~1c: must satisfy"},

		{ports, set(low, low), "/hosts/0: no name"},
		{ratchet(ports), set(low, `{"ports": [{"name": "b", "port": 8080}, {"name": "a", "port": 80}], "hosts": ["::1", "b"]}`), ""},
		{ratchet(ports), set(low, `{"ports": [{"name": "b", "port": 80}]}`), "low"},
		{ratchet(ports), set(low, `{"hosts": ["::1", "c"]}`), "no name"},
		{ratchet(crd(t, `RULES: [{rule: self.n > oldSelf.n}]`)), set(`n: 1`, `n: 1`), "must satisfy"},

		{typed, create(`{"share": 1, "until": "2026-01-01T00:00:00Z", "a-b": 1, "namespace": "x", "c.d": 2}`), ""},
		{typed, create(`{"share": 1, "until": "2026-01-01T00:00:00Z", "a-b": 1, "c.d": 2}`), "names"},
		{typed, create(`{"share": 1, "until": "2019-01-01T00:00:00Z"}`), "/a: must satisfy"},
		{first, create(`n: 0`), ""},
		{first, create(`n: 1`), "/a: count"},
		{first, set(`n: 1`, `n: 2`), ""},
		{first, set(`n: 3`, `n: 2`), "/a: count"},
		{nested, create(`top: {n: 1, next: {n: 1, next: {n: 0}}}`), "/top/next/next: must satisfy self.n > 0"},
		{endless, create(`{}`), "fuel"},
	})
}

func TestValidationsThatCannotWorkAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`properties: {a: {RULES: [{rule: "true"}, {rule: slef.a}]}}`:        "/properties/a/RULES/1: rule: line 1, column 1: undeclared reference to 'slef'",
		`items: {RULES: [{rule: self == oldSelf}]}`:                         "/items/RULES/0: oldSelf has no value in this list",
		`anyOf: [{RULES: [{rule: "true"}]}]`:                                "/anyOf/0/RULES: expressions work only below",
		`{not: {$ref: "#/$defs/a"}, $defs: {a: {RULES: [{rule: "true"}]}}}`: "/$defs/a/RULES: expressions work only below",
		`RULES: {rule: "true"}`:                                             "must be a list",
		`RULES: [{message: x}]`:                                             "needs the key rule",
		`RULES: [{rule: "true", mesage: x}]`:                                `"mesage" is none of`,
		`RULES: [{rule: "true", reason: Wrong}]`:                            `reason: "Wrong" is none of`,
		`RULES: [{rule: "true", optionalOldSelf: true}]`:                    "needs a rule that uses oldSelf",
		`RULES: [{rule: "true", messageExpression: "1"}]`:                   "messageExpression: the expression must be a text",
		`RULES: [{rule: "true", fieldPath: a}]`:                             "fieldPath",
		`RULES: [{rule: "self.a.matches(self.b)"}]`:                         "matches needs a text in quotes",
	} {
		want = strings.ReplaceAll(want, "RULES", "x-kubernetes-validations")
		if _, err := Load(crd(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
