package schema

import "testing"

func TestARefusalBlamesNoValidKey(t *testing.T) {
	const common = `{"properties": {"image": {"type": "string"}, "replicas": {"type": "integer"}}}`
	for _, branches := range []string{
		`"allOf": [` + common + `]`,
		`"$ref": "#/$defs/common", "$defs": {"common": ` + common + `}`,
		`"oneOf": [` + common + `, {"type": "null"}]`,
		`"if": true, "then": ` + common,
	} {
		s, err := Compile([]byte(`{"unevaluatedProperties": false, ` + branches + `}`))
		if err != nil {
			t.Fatal(err)
		}
		for document, want := range map[string]string{
			`{"image": "web", "replicas": 2}`:           "",
			`{"image": "web", "replicas": "two"}`:       "/replicas got string, want integer",
			`{"image": "web", "replicsa": 2}`:           "/replicsa is not allowed",
			`{"image": 1, "replicas": 2, "unknown": 3}`: "/image got number, want string; /unknown is not allowed",
		} {
			value, _ := ParseJSON([]byte(document))
			if got := s.Check(value); got != want {
				t.Errorf("%s refuses %s with %q, and not %q", branches, document, got, want)
			}
		}
	}
}
