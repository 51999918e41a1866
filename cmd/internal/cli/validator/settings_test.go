package validator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadSettings(t *testing.T) {
	for _, test := range []struct{ name, content, want, err string }{
		{"names.txt", "[a-z]+\n", `"[a-z]+\n"`, ""},
		{"names.txt", "\uFEFF[a-z]+\r\n", `"[a-z]+\n"`, ""},
		{"names.txt", `{"a": 1`, `"{\"a\": 1"`, ""},
		{"schema.json", "\uFEFF{\"a\": 1}\r\n", "{\"a\": 1}\n", ""},
		{"schema.txt", `[{"a": 1}, {"a": 2}]`, `[{"a": 1}, {"a": 2}]`, ""},
		{"schema.json", "{\"a\": \"B\xfcro\"}", "", "schema.json:1:9: the text is not UTF-8"},
		{"schema.json", "{\"a\": 1,\n}", "", "schema.json: line 2: invalid character '}'"},
		{"schema.JSON", "{\"a\": 1}\n{}", "", "schema.JSON: line 2: invalid character '{' after top-level value"},
		{"schema.txt", "{\"a\": [{\n\"b\": 1,\n\"b\": 2}]}", "", `schema.txt: line 3: "b": the object has this key twice`},
	} {
		file := filepath.Join(t.TempDir(), test.name)
		if err := os.WriteFile(file, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readSettings(file)
		if string(got) != test.want || (err != nil) != (test.err != "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s %q: %s, %v; want %s, %s", test.name, test.content, got, err, test.want, test.err)
		}
	}
}
