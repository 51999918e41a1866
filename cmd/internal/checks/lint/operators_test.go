package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// readAll returns the files of the module that match some patterns, by their names.
func readAll(t *testing.T, patterns ...string) map[string]string {
	files, top := make(map[string]string), root(t)
	for _, pattern := range patterns {
		names, err := filepath.Glob(filepath.Join(top, pattern))
		if err != nil || len(names) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			files[strings.TrimPrefix(name, top)] = string(text)
		}
	}
	return files
}

// A data directory can have the only copy of a write, and no member knows that for sure.
func TestAdviceKeepsTheOldData(t *testing.T) {
	erases := regexp.MustCompile(`(?i)\b(delete|empty|wipe|erase) (the|its|this|that|their) (member's )?(data (dir|folder|and)|volume|folder,)|` +
		`start\b[^.]* (with|on) an empty data|restart [a-z ]+ empty\b|/var/lib/grove\S* .*-delete|rm -r\S* \S*(/data|/var/lib/grove)\b`)
	files := readAll(t, "cmd/grove/manual/*.md", "examples/*/*.md", "examples/*/alerts.yaml", "examples/kubernetes/templates/*")
	for _, s := range sources(t) {
		if !s.test {
			files[s.name] = regexp.MustCompile(`(?m)(^|\s)// .*$`).ReplaceAllString(string(s.text), "")
		}
	}
	for name, text := range files {
		for line := range strings.Lines(text) {
			if erases.MatchString(line) && !strings.Contains(line, "keep a copy") {
				t.Errorf("%s: advise the operator to move the data away: %s", name, strings.TrimSpace(line))
			}
		}
	}
}

// After a panic, a Go program exits with status 2. With GOTRACEBACK=crash it ends with SIGABRT.
func TestSystemdRestartsEveryServiceAfterACrash(t *testing.T) {
	for name, unit := range readAll(t, "examples/systemd/*.service", ".ci/release.d/package/*.service") {
		has := func(line string) bool { return regexp.MustCompile(`(?m)^` + line + `$`).MatchString(unit) }
		afterStatus := has(`Restart=(always|on-failure)`) && !has(`(RestartPrevent|Success)ExitStatus=.*\b(2|INVALIDARGUMENT)\b.*`)
		afterSignal := has(`Restart=(always|on-failure|on-abnormal)`) && has(`Environment=GOTRACEBACK=crash`) && has(`LimitCORE=0`)
		if !afterStatus && !afterSignal {
			t.Errorf("systemd does not restart %s after a panic", name)
		}
	}
}
