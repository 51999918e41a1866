//go:build slow && linux

package owners

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// cgroup limits the memory of a server and its frontends, as a container does.
type cgroup struct {
	t      *testing.T
	dir    string
	events string // the file that counts the killed processes
}

// newCgroup makes a cgroup that is removed when the test ends. With version 1, the limits of the test's cgroup apply too.
func newCgroup(t *testing.T, limit int64) *cgroup {
	parent, limitFile, swapFile, events := "/sys/fs/cgroup", "memory.max", "memory.swap.max", "memory.events"
	if own := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindStringSubmatch(readFile(t, "/proc/self/cgroup")); own != nil {
		parent, limitFile, swapFile, events = parent+"/memory", "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"
		if _, err := os.Stat(parent + own[1]); err == nil { // a container has mounted only its own cgroup
			parent += own[1]
		}
	}
	dir, err := os.MkdirTemp(parent, "grove-memory-")
	if err != nil {
		t.Fatalf("-cgroup needs root, and the memory controller of cgroups: %v", err)
	}
	t.Cleanup(func() { // the frontends of a killed server take a moment to end
		ctx, cancel := context.WithTimeout(context.Background(), hang)
		defer cancel()
		for os.Remove(dir) != nil {
			if !sleep.For(ctx, 50*time.Millisecond) {
				t.Fatalf("a process still runs in %s", dir)
			}
		}
	})
	g := &cgroup{t: t, dir: dir, events: events}
	g.hasKilled() // only a cgroup has the file
	must(t, os.WriteFile(filepath.Join(dir, limitFile), fmt.Append(nil, limit), 0))
	_ = os.WriteFile(filepath.Join(dir, swapFile), []byte("0"), 0) // a kernel without swap lacks the file
	return g
}

// enter changes a command so that it starts in the cgroup.
func (g *cgroup) enter(cmd *exec.Cmd) {
	shell := []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.dir, cmd.Path}
	cmd.Path, cmd.Args = "/bin/sh", append(shell, cmd.Args[1:]...)
}

func (g *cgroup) hasKilled() bool {
	return regexp.MustCompile(`(?m)^oom_kill [1-9]`).MatchString(readFile(g.t, filepath.Join(g.dir, g.events)))
}
