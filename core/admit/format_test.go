package admit

import (
	"strings"
	"testing"
)

func TestNewFormatsNeedLevel6(t *testing.T) {
	for keys, isNew := range map[string]bool{
		`"format": "yaml"`: false, `"before": {"format": "toml"}`: false,
		`"format": "toml"`: true, `"format": "yaml-documents"`: true, `"descriptors": null`: true, `"message_type": ""`: true,
	} {
		text := []byte(`{"paths": ["/a"], "cel": "true", ` + keys + "}")
		r, err := ParseRule("r", text)
		if err != nil {
			t.Fatal(err)
		}
		at5, at6 := r.checkFormatLevel(text, 5), r.checkFormatLevel(text, 6)
		if at6 != nil || isNew != (at5 != nil) || isNew && !strings.HasPrefix(at5.Error(), NeedsLevel+" 6") {
			t.Errorf("%s: %v at level 5, and %v at level 6", keys, at5, at6)
		}
	}
}
