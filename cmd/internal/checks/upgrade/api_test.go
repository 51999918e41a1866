//go:build upgrade

package upgrade

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/checks/promised"
)

const (
	module  = "github.com/grove-coordination/grove"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"
)

// Every promised package has all exported names of the release, and a program that uses them still compiles. The test builds
// no program, so it is quick when it runs alone.
func TestPackages(t *testing.T) {
	t.Parallel()
	release, today := *sourceOfRelease, sourceOfToday
	tool := t.TempDir()
	run(t, tool, "env", "GOBIN="+tool, "go", "install", apidiff)
	tool = filepath.Join(tool, "apidiff")

	changes := slices.DeleteFunc(incompatible(t, []string{tool, "-m"}, module, module, release, today),
		func(change string) bool { return !isPromised(change) })
	changes = followAliases(t, tool, release, today, changes)
	forWasm := []string{"GOOS=wasip1", "GOARCH=wasm", tool}
	changes = append(changes, incompatible(t, forWasm, module+"/sdk/guest", module+"/sdk/guest", release, today)...)

	for _, change := range changes {
		differs(t, "incompatible change: %s", change)
	}
}

// incompatible runs apidiff on a package or module in two folders, and returns a line for each incompatible change.
func incompatible(t *testing.T, command []string, oldName, name, release, today string) (changes []string) {
	t.Helper()
	before := filepath.Join(t.TempDir(), "before")
	run(t, release, "env", append(slices.Clone(command), "-w", before, oldName)...)
	compare := exec.CommandContext(t.Context(), "env", append(slices.Clone(command), "-incompatible", before, name)...)
	var notes strings.Builder // apidiff names the internal packages that it ignores
	compare.Dir, compare.Stderr = today, &notes
	out, err := compare.Output()
	if err != nil {
		t.Fatalf("apidiff %s: %v\n%s", name, err, notes.String())
	}
	for line := range strings.Lines(string(out)) {
		changes = append(changes, strings.TrimSpace(strings.TrimPrefix(line, "- ")))
	}
	return changes
}

var (
	internalPackage = regexp.MustCompile(regexp.QuoteMeta(module) + `/[\w/]*internal/[\w/]+\.`)
	changedType     = regexp.MustCompile(`: changed from (.+) to (.+)$`)
	movedType       = regexp.MustCompile(`^\.(/[\w/]+)\.(\w+): changed from \w+ to (\S+)\.\w+$`)
)

// followAliases replaces apidiff's lines about types that have become aliases. A type that has moved to an internal package
// and has left an alias is compatible, but apidiff does not look at the new package. So followAliases compares the type
// there.
func followAliases(t *testing.T, tool, release, today string, changes []string) (rest []string) {
	t.Helper()
	compared := make(map[[2]string][]string) // by the old and the new package
	for _, change := range changes {
		if types := changedType.FindStringSubmatch(change); types == nil || types[1] != internalPackage.ReplaceAllString(types[2], "") {
			rest = append(rest, change)
			continue
		}
		moved := movedType.FindStringSubmatch(change)
		if moved == nil {
			continue // it only uses a type that has moved
		}
		name, packages := moved[2], [2]string{module + moved[1], moved[3]}
		if _, done := compared[packages]; !done {
			compared[packages] = incompatible(t, []string{tool}, packages[0], packages[1], release, today)
		}
		about := regexp.MustCompile(`^(\(\*)?` + name + `\b`)
		for _, line := range compared[packages] {
			if about.MatchString(line) {
				rest = append(rest, "."+moved[1]+"."+line)
			}
		}
	}
	return rest
}

// isPromised reports whether a line of apidiff is about a promised package.
func isPromised(change string) bool {
	subject, _, _ := strings.Cut(change, ": ")
	return slices.ContainsFunc(promised.Packages, func(path string) bool {
		return subject == "package "+module+"/"+path || strings.HasPrefix(subject, "./"+path+".")
	})
}
