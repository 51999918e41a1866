package config

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/knadh/koanf/parsers/yaml"
	"github.com/knadh/koanf/providers/file"
	"github.com/knadh/koanf/v2"
)

// settingRow matches a row in a table of the configuration page: a key and, unless it is empty, its default.
var settingRow = regexp.MustCompile("(?m)^\\| `([a-z0-9_.]+)` \\| (?:`([^`]+)` )?\\| ")

// TestManualConfigurationHasEveryKey compares the configuration page of the manual with koanf.yaml: both have the same keys,
// each with the same default.
func TestManualConfigurationHasEveryKey(t *testing.T) {
	text, err := os.ReadFile("../../grove/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := make(map[string]string)
	for _, row := range settingRow.FindAllStringSubmatch(string(text), -1) {
		if _, twice := listed[row[1]]; twice {
			t.Errorf("%s is listed twice", row[1])
		}
		listed[row[1]] = row[2]
	}
	shippedFile := koanf.New(".")
	if err := shippedFile.Load(file.Provider(shipped), yaml.Parser()); err != nil {
		t.Fatal(err)
	}
	for key, value := range shippedFile.All() {
		want := fmt.Sprint(value)
		if items, isList := value.([]any); isList && len(items) == 0 {
			want = ""
		}
		if got, ok := listed[key]; !ok {
			t.Errorf("%s is not listed", key)
		} else if got != want {
			t.Errorf("%s: the page says %q, koanf.yaml %q", key, got, want)
		}
		delete(listed, key)
	}
	for key := range listed {
		t.Errorf("%s is no key of koanf.yaml", key)
	}
}
