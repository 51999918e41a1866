package native

import (
	"strings"
	"testing"
)

func TestARuleFromACRDJudgesAsKubernetesDoes(t *testing.T) {
	const probe = `
type: object
required: [kind2]
maxProperties: 2
properties:
  kind2: {type: string, default: http}
  every: {type: string, format: duration, RULES: [{rule: "self <= duration('48h')", message: too rare}]}
  id: {type: string, format: uuid}
  color: {type: string, format: hexcolor}
  path: {type: string, format: uri}
  own: {type: string, format: json-pointer}
  token: {type: string, RULES: [{rule: "!format.uuid().validate(self).hasValue()", message: no token}]}
  label: {type: string, RULES: [{rule: "!format.qualifiedName().validate(self).hasValue()", message: no label}]}
  port: {x-kubernetes-int-or-string: true}
  count: {type: integer, format: int32}
  note: {type: object, required: [text], properties: {text: {type: string, nullable: true}}}
  need: {type: object, required: [text], properties: {text: {type: string}}}
  fixed: {type: object, properties: {a: {type: integer}}, RULES: [{rule: self == oldSelf, message: fixed}]}
  free: {type: object, x-kubernetes-preserve-unknown-fields: true, maxProperties: 1}
  tags: {type: array, x-kubernetes-list-type: set, items: {type: string}}`
	rule, plain := crd(t, "x-grove-crd: true"+probe), crd(t, probe)
	endless := crd(t, "{x-grove-crd: true, type: array, items: {type: object, properties: {a: {default: "+repeatedList("0", 2000)+"}}}}")
	checkVerdicts(t, []verdictTest{
		{rule, create(`{}`), ""},
		{rule, create(`{"kind2": null, "port": null}`), ""},
		{rule, create(`{"unknown": 1, "other": 2, "third": 3}`), ""},
		{rule, create(`{"every": "1h30m"}`), ""},
		{rule, create(`{"every": "2d"}`), ""},
		{rule, create(`{"every": "3d"}`), "too rare"},
		{rule, create(`{"every": "often"}`), "not valid duration"},
		{rule, create(`{"id": "123e4567e89b12d3a456426614174000"}`), ""},
		{rule, create(`{"color": "red"}`), "hexcolor"},
		{rule, create(`{"path": "/healthz"}`), ""},
		{rule, create(`{"own": "Kubernetes ignores this format"}`), ""},
		{rule, create(`{"token": "123e4567-e89b-12d3-a456-426614174000"}`), ""},
		{rule, create(`{"token": "x"}`), "no token"},
		{rule, create(`{"label": "example.com/Name"}`), ""},
		{rule, create(`{"label": "a/b/c"}`), "no label"},
		{rule, create(`{"port": true}`), "/port"},
		{rule, create(`{"count": 3000000000}`), "int32"},
		{rule, create(`{"note": {"text": null}}`), ""},
		{rule, create(`{"need": {"text": null}}`), "missing property"},
		{rule, set(`{"fixed": {"a": 1}}`, `{"fixed": {"a": 1, "unknown": 2}}`), ""},
		{rule, set(`{"fixed": {"a": 1}}`, `{"fixed": {"a": 2}}`), "fixed"},
		{rule, create(`{"free": {"a": 1, "b": 2}}`), "maxProperties"},
		{rule, create(`{"tags": ["a", null]}`), "/tags/1"},
		{rule, create(`{"tags": ["a", "a"]}`), "/tags"},
		{endless, create(repeatedList("{}", 2000)), "too large"},

		{plain, create(`{}`), "missing property"},
		{plain, create(`{"kind2": "a", "every": "5m"}`), "not valid duration"},
	})
}

// The verdicts are those of kube-apiserver 1.34.
func TestARuleFromACRDTreatsNullAsKubernetesDoes(t *testing.T) {
	const probe = `
type: object
properties:
  pair:
    type: object
    properties: {a: &text {type: string, nullable: true, default: x}}
    RULES: [{rule: "!has(self.a) || self.a == 'x'", message: not x}]
  need: {type: object, properties: {a: *text}, RULES: [{rule: has(self.a), message: no a}]}
  fixed: {type: object, properties: {a: {type: string, nullable: true}}, RULES: [{rule: self == oldSelf, message: fixed}]}
  labels: {type: object, additionalProperties: *text, RULES: [{rule: "'a' in self", message: no a}]}
  choice: {type: string, nullable: true, enum: [x, null]}
  inner: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}`
	rule, plain := crd(t, "x-grove-crd: true"+probe), crd(t, probe)
	checkVerdicts(t, []verdictTest{
		{rule, create(`{"pair": {"a": null}}`), ""},
		{rule, create(`{"pair": {"a": "y"}}`), "not x"},
		{rule, create(`{"need": {}}`), ""},
		{rule, create(`{"need": {"a": null}}`), "no a"},
		{rule, set(`{"fixed": {"a": null}}`, `{"fixed": {"a": null}}`), ""},
		{rule, set(`{"fixed": {}}`, `{"fixed": {"a": null}}`), "fixed"},
		{rule, create(`{"labels": {"a": null}}`), ""},
		{rule, create(`{"choice": "x"}`), ""},
		{rule, create(`{"choice": null}`), "/choice"},
		{rule, create(`{"inner": {"apiVersion": "v1", "kind": "Pod"}}`), ""},
		{rule, create(`{"inner": {"apiVersion": null, "kind": "Pod"}}`), "apiVersion"},

		{plain, create(`{"need": {"a": null}}`), ""},
		{plain, create(`{"choice": null}`), ""},
	})
}

func repeatedList(item string, count int) string {
	return "[" + strings.Repeat(item+",", count-1) + item + "]"
}
