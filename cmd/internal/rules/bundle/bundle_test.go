package bundle

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

var files = map[string]string{
	"alone.json":      `{"$id": "https://x.test/alone", "$defs": {"a": {"$id": "a", "minimum": 1}}, "$ref": "a"}`,
	"service.json":    `{"properties": {"port": {"$ref": "lib/common.json#/$defs/port"}, "$ref": {"$ref": "lib/common.json#a"}}}`,
	"lib/common.json": `{"$defs": {"port": {"$ref": "#/$defs/a b", "maximum": 99}, "a b": {"$anchor": "a", "$ref": "../alone.json"}}}`,
	"tree.json":       `{"type": "object", "properties": {"kids": {"$ref": "kids"}}}`,
	"kids.json":       `{"items": {"$ref": "tree.json"}}`,
	"byid.json":       `{"$id": "https://x.test/byid", "items": {"$ref": "https://x.test/alone"}}`,
	"twins.json":      `{"prefixItems": [{"$ref": "alone.json"}, {"$ref": "lib/alone.json"}]}`,
	"lib/alone.json":  `{"type": "string"}`,
	"newer.json":      `{"$ref": "draft4.json"}`,
	"draft4.json":     `{"$schema": "http://json-schema.org/draft-04/schema#", "items": [{"minimum": 1, "exclusiveMinimum": true}], "additionalItems": false}`,
	"draft7.json":     `{"$schema": "http://json-schema.org/draft-07/schema#", "$ref": "alone.json"}`,
	"api.json":        `{"openapi": "3.0.0", "components": {"schemas": {"Pet": {"items": {"$ref": "#/components/schemas/Age"}}, "Age": {"minimum": 0}}}}`,
	"crd.json": `{"kind": "CustomResourceDefinition", "spec": {"versions": [
		{"name": "v1", "schema": {"openAPIV3Schema": {"required": ["a"]}}}, {"name": "v2", "schema": {"openAPIV3Schema": {"required": ["b"]}}}]}}`,
	"remote.json":  `{"$ref": "https://other.test/alone.json"}`,
	"missing.json": `{"not": {"$ref": "nowhere.json"}}`,
	"nopart.json":  `{"$ref": "alone.json#/$defs/b"}`,
	"dynamic.json": `{"$dynamicAnchor": "a", "items": {"$dynamicRef": "#a"}, "$ref": "alone.json"}`,
}

func writeFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func read(file string) (json.RawMessage, error) { return os.ReadFile(file) }

func TestABundleChecksWhatItsFilesSay(t *testing.T) {
	writeFiles(t)
	for _, test := range []struct{ name, good, bad string }{
		{"service.json", `{"port": 99}`, `{"port": 100}`},
		{"service.json", `{"port": 1}`, `{"port": 0}`},
		{"service.json", `{"$ref": 100}`, `{"$ref": 0}`},
		{"tree.json", `{"kids": [{"kids": [{}]}]}`, `{"kids": [{"kids": [1]}]}`},
		{"byid.json", `[1]`, `[0]`},
		{"twins.json", `[1, "a"]`, `[1, 1]`},
		{"newer.json", `[2]`, `[1]`},
		{"newer.json", `[2]`, `[2, 2]`},
		{"draft7.json", `1`, `0`},
		{"api.json#/components/schemas/Pet", `[0]`, `[-1]`},
		{"crd.json#v2", `{"b": 1}`, `{"a": 1}`},
	} {
		text, err := Schema(test.name, read)
		if err != nil {
			t.Fatal(err)
		}
		s, err := schema.Compile(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		good, _ := schema.ParseJSON([]byte(test.good))
		bad, _ := schema.ParseJSON([]byte(test.bad))
		if s.Check(good) != "" || s.Check(bad) == "" {
			t.Errorf("%s: %q for %s, %q for %s", text, s.Check(good), test.good, s.Check(bad), test.bad)
		}
	}
	if text, err := Schema("alone.json", read); string(text) != files["alone.json"] {
		t.Errorf("a file that needs no other has become %s, %v", text, err)
	}
}

func TestWhatCannotBeBundledIsNamed(t *testing.T) {
	writeFiles(t)
	for name, want := range map[string]string{
		"remote.json":  "nothing is fetched",
		"missing.json": `missing.json#/not: $ref "nowhere.json": there is no file nowhere.json`,
		"nopart.json":  "the file has no such part",
		"dynamic.json": "$dynamicRef cannot be joined",
		"api.json":     "such as 'api.json#/components/schemas/Age'",
		"api.json#/x":  "the file has no part /x",
		"crd.json":     "versions v1, v2: name one, such as 'crd.json#v1'",
		"crd.json#v3":  "versions v1, v2",
	} {
		if _, err := Schema(name, read); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

func TestANullablePartOfACRDAcceptsNull(t *testing.T) {
	text, err := Schema("crd.json", func(string) (json.RawMessage, error) {
		return []byte(`{"kind": "CustomResourceDefinition", "spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema":
			{"nullable": true, "x-kubernetes-int-or-string": true, "anyOf": [{"type": "integer"}, {"type": "string"}]}}}]}}`), nil
	})
	if err != nil || !strings.Contains(string(text), schema.CRDKeyword) {
		t.Fatalf("%s, %v", text, err)
	}
	s, err := schema.CompileStrict(text)
	if err != nil || s.Check(nil) != "" || s.Check(true) == "" {
		t.Errorf("%s, %v", text, err)
	}
}

func TestALargeSchemaLosesOnlyItsAnnotations(t *testing.T) {
	text, err := Schema("large.json", func(string) (json.RawMessage, error) {
		return []byte(`{"properties": {"title": {"description": "` + strings.Repeat("x", maxAnnotated) + `", "const": {"title": 1}}}}`), nil
	})
	if want := `{"properties":{"title":{"const":{"title":1}}}}`; err != nil || string(text) != want {
		t.Errorf("%.200s, %v", text, err)
	}
}
