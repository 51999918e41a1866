package admit

import "testing"

func TestAMeteredSchemaNeedsLevel6(t *testing.T) {
	for keys, metered := range map[string]bool{
		`"schema": {"items": {"$ref": "#"}, "pattern": "^a"}`:                                    false,
		`"schema": {"items": {"$ref": "#"}, "contains": {"$ref": "#"}}`:                          true,
		`"builtin": "json-schema", "settings": {"pattern": "(?!a)"}`:                             true,
		`"builtin": "json-schema", "settings": [{"path": "/a", "schema": {"pattern": "(?!a)"}}]`: true,
		`"cel": "new > 1"`: false,
	} {
		r, err := ParseRule("a", []byte(`{"paths": ["/a"], `+keys+`}`))
		if err != nil {
			t.Fatal(err)
		}
		before, after := r.checkSchemaLevel(5), r.checkSchemaLevel(6)
		if (before != nil) != metered || after != nil {
			t.Errorf("%s: %v at level 5, %v at level 6", keys, before, after)
		}
	}
}
