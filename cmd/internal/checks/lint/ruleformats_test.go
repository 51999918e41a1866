package lint

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// exampleRules match a command, a rule file in a shell script, and a rule on one line.
	exampleRules = []*regexp.Regexp{
		regexp.MustCompile("validator (install|scan|replay|test|bench) [^`\n]*--(cel|schema)[ =].*"),
		regexp.MustCompile(`(?s)\.rule\.yaml <<'END'\n.*?\nEND`),
		regexp.MustCompile(`.*\bpaths"?: \[.*`),
	}
	parsesData  = regexp.MustCompile(`--(cel|schema)[ =]|\b(cel|schema)"?:`)
	namesFormat = regexp.MustCompile(`--format[ =]\w|\bformat"?: "?(json|yaml|toml|properties|protobuf)`)
)

// Users copy examples. Without a format, a rule for JSON also accepts a line such as "404: Not Found".
func TestExamplesOfRulesNameTheirFormat(t *testing.T) {
	module, found := os.DirFS(root(t)), 0
	err := fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".ci", "testdata", "node_modules", "target"}, entry.Name()):
			return fs.SkipDir
		case entry.IsDir(), !slices.Contains([]string{".md", ".go", ".yaml", ".js", ".sh", ".txt"}, path.Ext(name)),
			strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(entry.Name(), "example_"):
			return nil
		}
		text, err := fs.ReadFile(module, name)
		for _, rule := range rulesIn(name, string(text)) {
			found++
			if !namesFormat.MatchString(rule) {
				t.Errorf("%s: this rule names no format: %s", name, rule)
			}
		}
		return err
	})
	if err != nil || found < 10 {
		t.Fatalf("found %d examples: %v", found, err)
	}
}

// rulesIn returns the rules of a file that have a schema or an expression.
func rulesIn(name, text string) (rules []string) {
	if strings.HasSuffix(name, ".rule.yaml") {
		rules = []string{text}
	} else if strings.Contains(text, "validator ") || strings.Contains(text, "paths") {
		for _, pattern := range exampleRules {
			rules = append(rules, pattern.FindAllString(strings.ReplaceAll(text, "\\\n", ""), -1)...)
		}
	}
	return slices.DeleteFunc(rules, func(rule string) bool {
		isSynopsis := strings.Contains(rule, "--schema FILE")
		return isSynopsis || !parsesData.MatchString(rule)
	})
}
