//go:build planted

package coretest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// patchedBug is a bug that the test writes into a copy of a source file. The replicated state and the adapters must not
// import package planted.
type patchedBug struct {
	name         string
	file         string // from the root of the module
	right, wrong string // in wrong, BUG is true while the bug is on
	test         string // that finds it soonest, as a pattern of -run
	failure      string
}

var patchedBugs = []patchedBug{
	{
		"expiry-ignores-resume", "core/internal/fsm/sessions.go",
		"registration.Epoch != t.Epoch", "!BUG && registration.Epoch != t.Epoch",
		"TestStories/last_moment", "a session ends too early",
	},
	{
		"new-leader-forgets-epoch", "core/expired.go",
		"e.track(id, s.Sessions.Get(id))", "r := *s.Sessions.Get(id); if BUG { r.Epoch = 0 }; e.track(id, &r)",
		"TestStories/leader_crashes", "an abandoned session or lease does not end",
	},
	{
		"renewal-after-decision", "core/internal/leasetime/timer.go",
		"renew && l.decided", "renew && l.decided && !BUG",
		"TestStories/last_moment", "a lease ends too early",
	},
	{
		"new-leader-gives-half", "core/internal/leasetime/timer.go",
		"left = min(max(left, grace), stored.TTL)", "if left = min(max(left, grace), stored.TTL); BUG { left /= 2 }",
		"TestStories/leader_crashes", "a lease ends too early",
	},
	{
		"child-watch-compares-data", "core/watch/missedevent.go",
		"stat.Pzxid > relativeZxid", "!BUG && stat.Pzxid > relativeZxid || BUG && stat.Mzxid > relativeZxid",
		"TestStories/fall_silent", "an event is lost",
	},
	{
		"outbox-counts-as-read", "core/session/confirm.go",
		"if m.Event != nil && m.Event.Zxid > 0 {", "if !BUG && m.Event != nil && m.Event.Zxid > 0 {",
		"TestStories/fall_silent", "an event is lost",
	},
	{
		"position-after-snapshot", "core/connections.go",
		"lives && c.byID[id].Served == s", "lives && (BUG || c.byID[id].Served == s)",
		"TestStories/installs", "an event is lost",
	},
	{
		"etcd-read-skips-wait", "adapters/etcd/internal/store/keys.go",
		"return Failure(k.host.Sync(ctx))", "if BUG { return nil }; return Failure(k.host.Sync(ctx))",
		"TestSimulation", "a response is stale",
	},
}

// patchedRuns is how often the tests run for each bug. They stop at the first find, which at least half of the runs give.
const patchedRuns = 50

// The stories and the simulation of etcd's clients find each patched bug.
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
			line, _ := runUntil(t, bug.name, regexp.MustCompile(bug.failure), program, "-test.run="+bug.test, fmt.Sprint("-test.count=", patchedRuns))
			if line == "" {
				t.Fatalf("no run failed with %q", bug.failure)
			}
			t.Logf("found: %s", strings.TrimSpace(line))
		})
	}
}

// moduleRoot is the root of the module, seen from this package.
const moduleRoot = "../.."

// writeOverlay writes the patched copies, and returns the file that names them for go's flag -overlay.
func writeOverlay(t *testing.T) string {
	sources := make(map[string]string)
	for i, bug := range patchedBugs {
		path, err := filepath.Abs(filepath.Join(moduleRoot, bug.file))
		must(t, err)
		if sources[path] == "" {
			text, err := os.ReadFile(path)
			must(t, err)
			sources[path] = string(text)
		}
		if count := strings.Count(sources[path], bug.right); count != 1 {
			t.Fatalf("%s: %s has %q %d times, want once", bug.name, bug.file, bug.right, count)
		}
		isOn, dir := fmt.Sprint("bug", i), filepath.Dir(path)
		sources[path] = strings.Replace(sources[path], bug.right, strings.ReplaceAll(bug.wrong, "BUG", isOn), 1)
		sources[filepath.Join(dir, isOn+".go")] = fmt.Sprintf("package %s\nimport \"os\"\nvar %s = os.Getenv(\"GROVE_PLANTED\") == %q\n",
			filepath.Base(dir), isOn, bug.name)
	}
	dir, copies := t.TempDir(), make(map[string]string)
	for path, text := range sources {
		copies[path] = filepath.Join(dir, fmt.Sprint(len(copies), ".go"))
		must(t, os.WriteFile(copies[path], []byte(text), 0o600))
	}
	text, err := json.Marshal(map[string]any{"Replace": copies})
	overlay := filepath.Join(dir, "overlay.json")
	must(t, err, os.WriteFile(overlay, text, 0o600))
	return overlay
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
