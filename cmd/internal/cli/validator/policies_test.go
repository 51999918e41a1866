package validator

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestSettingsFromADirectoryOfPolicies(t *testing.T) {
	directory := t.TempDir()
	if err := os.CopyFS(directory, fstest.MapFS{
		"pods.rego":      {Data: []byte("package main\r\n")},
		"lib/names.rego": {Data: []byte("package lib # no end of line")},
		"pods_test.rego": {Data: []byte("package test\n")},
		".old/pods.rego": {Data: []byte("package old\n")},
		"lib/data.yml":   {Data: []byte("max: 3\n")},
		"docs/pod.json":  {Data: []byte("{}")},
		"a.rule.yaml":    {Data: []byte("settings: .")},
		"a.cases.yaml":   {Data: []byte("cases: []")},
		"docs/README.md": {Data: []byte("Policies\n")},
	}); err != nil {
		t.Fatal(err)
	}
	settings, err := readSettings(directory)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	const want = `# grove:data {"name":"docs/pod.json"}` + "\n" + `# grove:data {"name":"lib/data.yml","text":"max: 3\n"}` + "\n" +
		"# grove:file lib/names.rego\npackage lib # no end of line\n# grove:file pods.rego\npackage main\n"
	if err := json.Unmarshal(settings, &got); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}

	if _, err := readSettings(filepath.Join(directory, "docs")); err == nil || !strings.Contains(err.Error(), "has no policy") {
		t.Errorf("a directory without policies: %v", err)
	}

	// To leave out the policies behind a link would admit what they deny.
	if err := os.Symlink("lib", filepath.Join(directory, "shared")); err != nil {
		t.Fatal(err)
	}
	if _, err := readSettings(directory); err == nil || !strings.Contains(err.Error(), "shared is a link to a directory") {
		t.Errorf("a link to a directory: %v", err)
	}
}
