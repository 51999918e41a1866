package validator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestSpellingsOfASchemaFile(t *testing.T) {
	const text = "type: object\r\nrequired: [büro]\r\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	const same = `{"items":{"$ref":"#/$defs/part.yaml"}}`
	for content, want := range map[string]string{
		text: same, "\uFEFF" + text: same, string(wide): same, "---\n" + text + "---\n": same,
		string(wide[2:]): "part.yaml:", "required: [b\xfcro]": "part.yaml:1:",
		text + "---\nminProperties: 2": "a second YAML document", text + "required: []": "already defined",
	} {
		folder := t.TempDir()
		for name, content := range map[string]string{"part.yaml": content, "main.json": "\uFEFF{\"items\":\r\n{\"$ref\": \"part.yaml\"}}"} {
			if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := readSchema(filepath.Join(folder, "main.json"))
		if want == same && string(got) != `{"$defs":{"part.yaml":{"required":["büro"],"type":"object"}},`+same[1:] ||
			want != same && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %s, %v", content, got, err)
		}
	}
}
