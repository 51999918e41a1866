package recipes_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The Go code in the manual is taken from the examples, so that it compiles and runs. The whole program is not:
// .ci/manual builds and runs it.
func TestManualQuotesExamples(t *testing.T) {
	page, err := os.ReadFile("../../cmd/grove/manual/recipes.md")
	must(t, err)
	files, err := filepath.Glob("../*/example*_test.go")
	must(t, err)
	var examples strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		examples.WriteString(flat(string(text)))
	}
	blocks := strings.Split(string(page), "```go\n")[1:]
	if len(blocks) == 0 {
		t.Error("the manual has no Go code")
	}
	for _, block := range blocks {
		code, _, _ := strings.Cut(block, "```")
		if !strings.HasPrefix(code, "package main\n") && !strings.Contains(examples.String(), flat(code)) {
			t.Errorf("no example has these lines:\n%s", code)
		}
	}
}

// flat is a text without the indentation of its lines.
func flat(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(strings.TrimSpace(line) + "\n")
	}
	return b.String()
}
