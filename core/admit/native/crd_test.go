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

func repeatedList(item string, count int) string {
	return "[" + strings.Repeat(item+",", count-1) + item + "]"
}
