package validator

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules/rulefolder"
)

func TestWarningsAboutFormatsFailNoTest(t *testing.T) {
	directory := t.TempDir()
	for name, content := range map[string]string{
		"a" + rulefolder.Suffix: "{paths: [/a], format: properties, cel: new.debug != true}",
		"b" + rulefolder.Suffix: "{paths: [/b], format: yaml, cel: new.tls != false}",
		"c" + rulefolder.Suffix: "{paths: [/c], format: toml, schema: {required: [a]}}",
		"b.cases.yaml":          "cases: [{create: /b, data: 'tls: off', expect: deny, reason: line 1}]",
	} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var stderr strings.Builder
	cmd := testCommand(&cli.Output{Stdout: io.Discard, Stderr: &stderr})
	cmd.SetArgs([]string{"-f", directory})
	err := cmd.ExecuteContext(t.Context())
	got := stderr.String()
	if err != nil || strings.Count(got, "\n") != 2 || !strings.Contains(got, `new.debug != "true"`) {
		t.Errorf("%v\n%s", err, got)
	}
}
