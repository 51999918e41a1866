package server

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

func TestAFrontendCannotChangeTheCodeOfAnotherFrontend(t *testing.T) {
	dir := must(filepath.EvalSymlinks(t.TempDir()))
	t.Chdir(dir)
	for _, name := range []string{"main.py", "library.py", "package/a.py", "web/web.py", "state/web", "venv/pyvenv.cfg", "venv/bin/python"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	self := must(os.Executable())
	web := config.Frontend{Name: "web", Command: self, Args: []string{"web/web.py"}, Config: map[string]any{"state": "state/web"}}
	expect := func(other config.Frontend, want ...string) {
		t.Helper()
		var got []string
		for _, path := range otherPrograms(web, []config.Frontend{web, other}) {
			if path != self {
				got = append(got, must(filepath.Rel(dir, must(filepath.Abs(path)))))
			}
		}
		if got = distinct(got); !slices.Equal(got, want) {
			t.Errorf("%s: read-only are %q, want %q", other.Name, got, want)
		}
	}
	expect(config.Frontend{Name: "trusted", Trusted: true, Command: self, Args: []string{"main.py"}}, "library.py", "main.py", "package", "venv")
	expect(config.Frontend{Name: "script", Command: "./main.py"}, "library.py", "main.py", "package", "venv")
	expect(config.Frontend{Name: "environment", Command: "venv/bin/python"}, "venv", "venv/bin/python")
	expect(config.Frontend{Name: "twin", Command: self, Args: []string{dir + "/package/../web/web.py"}})
}
