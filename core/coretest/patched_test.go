//go:build planted

package coretest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// patchedRuns is how often the tests run for each bug. They stop at the first find, which at least half of the runs give.
const patchedRuns = 50

// The stories, the secured seeds, and the simulations of subscribers and of etcd's clients find each patched bug.
// One build has all of them, and GROVE_PLANTED switches one on.
func TestPatchedBugsAreFound(t *testing.T) {
	overlay := writeOverlay(t)
	core, etcd := buildTests(t, overlay, "core/coretest"), buildTests(t, overlay, "adapters/etcd")
	for _, bug := range patchedBugs {
		t.Run(bug.name, func(t *testing.T) {
			t.Parallel()
			program := core
			if strings.HasPrefix(bug.file, "adapters/etcd/") {
				program = etcd
			}
			args := []string{"-test.run=" + bug.test, fmt.Sprint("-test.count=", patchedRuns)}
			if strings.HasPrefix(bug.test, securedSeeds) || strings.HasPrefix(bug.test, subscriberSeeds) {
				args = []string{"-test.run=" + bug.test, "-secured", fmt.Sprint("-seeds=", plantedSeeds)}
			}
			line, runs := runUntil(t, bug.name, regexp.MustCompile(bug.failure), program, args...)
			if line == "" {
				t.Fatalf("no run failed with %q", bug.failure)
			}
			t.Logf("found after %d runs: %s", runs, strings.TrimSpace(line))
		})
	}
}

// buildTests builds the tests of a package with an overlay, and returns the program.
func buildTests(t *testing.T, overlay, pkg string) string {
	program := filepath.Join(t.TempDir(), "tests")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", program, "./"+pkg)
	cmd.Dir = moduleRoot
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", pkg, err, out)
	}
	return program
}
