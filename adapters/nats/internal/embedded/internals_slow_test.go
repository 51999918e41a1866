//go:build slow

package embedded

import (
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These tests guard rows of adapters/nats/INTERNALS.md.

// serverTexts returns the string literals in the source of nats-server, with their quotes.
func serverTexts(t *testing.T) (texts []string) {
	out, err := exec.Command("go", "list", "-find", "-f", `{{.Dir}}{{range .GoFiles}}{{"\n"}}{{.}}{{end}}`, "github.com/nats-io/nats-server/v2/server").Output()
	noError(t, err)
	dir, files, _ := strings.Cut(string(out), "\n")
	for file := range strings.FieldsSeq(files) {
		source, err := os.ReadFile(filepath.Join(dir, file))
		noError(t, err)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if kind == token.STRING {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// Only races and rare failures make the server use these texts, so the test looks for them in its source.
func TestServerHasTheTextsThatGroveExpects(t *testing.T) {
	texts := serverTexts(t)
	health := []string{`"stream ` + writeError, `"node ` + writeError, `"consumer ` + writeError, "meta layer " + writeError}
	files := []string{`"__new_msgs__"`, `"tav.idx"`, `"peers.idx"`, `"commit.idx"`, `"sources.db"`, `"thw.db"`, `"sched.db"`} // of package store
	for _, part := range slices.Concat(harmlessTexts, health, files, []string{"Ignoring non-" + writeError}) {
		if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, part) }) {
			t.Errorf("nats-server has no text with %q", part)
		}
	}
}
