//go:build unix

package datakey

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

func TestKeyCommand(t *testing.T) {
	k := newKey()
	if r, err := (Source{Command: shell.Command("echo unlocking >&2; echo " + k.text())}).Load(t.Context()); err != nil || r.KeyID() != k.id() {
		t.Errorf("%v, %v", r, err)
	}
	for line, want := range map[string]string{
		"echo the vault >&2; echo is sealed >&2; exit 3": "the command failed: exit status 3: the vault is sealed",
		"echo " + k.text() + "; exit 1":                  "the command failed: exit status 1",
		"set -x; : " + k.text():                          "the command failed: it printed nothing: + : [key]",
		"echo '{\"key\": \"" + k.text() + "\"}'":         "its output:1: a line must be",
		"yes":                                            "its output is no key file",
	} {
		_, err := Source{Command: shell.Command(line)}.Load(t.Context())
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), k.text()[40:60]) {
			t.Errorf("%s: %v", line, err)
		}
	}
	if _, err := run(t.Context(), shell.Command("sleep 1000 | cat"), time.Millisecond); err == nil || !strings.Contains(err.Error(), "within 1ms") {
		t.Errorf("a command that hangs: %v", err)
	}
}

func TestCreateAndUpdate(t *testing.T) {
	dir := t.TempDir()
	name, link, first := filepath.Join(dir, "keys"), filepath.Join(dir, "link"), Generate()
	must(0, Create(name, first))
	if err := Create(name, Generate()); err == nil || !bytes.Equal(must(os.ReadFile(name)), first) || must(os.Stat(name)).Mode() != 0o600 {
		t.Errorf("a second Create: %v, mode %v", err, must(os.Stat(name)).Mode())
	}

	must(0, os.Symlink(name, link))
	must(0, os.Chmod(name, 0o640))
	must(Update(link, func(name string, content []byte) ([]byte, error) {
		if _, err := Update(link, Rotate); err == nil {
			t.Error("two updates run at once")
		}
		return Rotate(name, content)
	}))
	r := must(Source{File: name}.Load(t.Context()))
	if ids := r.IDs(); len(ids) != 2 || ids[1] != must(Parse("", first)).KeyID() || must(os.Stat(name)).Mode() != 0o640 {
		t.Errorf("keys %s, mode %v", r, must(os.Stat(name)).Mode())
	}

	must(0, os.WriteFile(name, []byte("no key file"), 0o600))
	if _, err := Update(name, Rotate); err == nil || string(must(os.ReadFile(name))) != "no key file" || len(must(os.ReadDir(dir))) != 2 {
		t.Errorf("an update of another file: %v", err)
	}
}
