package lint

import (
	"os/exec"
	"strings"
	"testing"
)

// If a package has tests inside it, and an external test that imports the server, Go compiles all packages between the two
// again. Put that external test into a separate directory, like core/feed/internal/withcore.
func TestFewPackagesAreCompiledAgain(t *testing.T) {
	const most = 10
	list := exec.CommandContext(t.Context(), "go", "list", "-test", "-deps", "-f", "{{if .ForTest}}{{.ForTest}} {{.ImportPath}}{{end}}", "./...")
	list.Dir = root(t)
	out, err := list.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list has printed %d bytes: %v", len(out), err)
	}
	again, total := map[string]int{}, 0
	for line := range strings.Lines(string(out)) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.TrimSuffix(fields[1], "_test") != fields[0] {
			again[fields[0]]++
			total++
		}
	}
	if total > most {
		t.Errorf("Go compiles %d packages again, want at most %d; by tested package: %v", total, most, again)
	}
}
