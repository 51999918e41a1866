// Package children starts a process so that its descendants end with it, and also when this program dies.
//
// The server may be a part of another program, so the package does not start its own executable, handle signals, or make
// this process a subreaper. It uses what each system offers:
//
//   - On Unix the process gets its own process group. A guard kills the group when a pipe closes that only this program
//     holds. On Linux the guard is the kernel, and elsewhere a shell.
//   - On Linux the process also gets a mark in its environment, which identifies descendants that have left the group.
//   - On Windows the process joins a job object.
//
// On Linux each group has one goroutine, which End ends.
package children

import (
	"os/exec"
	"sync"
)

// Group is a process with its descendants.
type Group struct {
	mark string
	end  func()
}

// Start starts the command, and replaces its SysProcAttr. The caller must wait for the process, and then call End.
func Start(cmd *exec.Cmd) (*Group, error) {
	g, err := start(cmd)
	if err != nil {
		return nil, err
	}
	g.end = sync.OnceFunc(g.end)
	return &g, nil
}

// End kills the descendants. On Linux it waits up to 2 s until they have closed their files and ports.
func (g *Group) End() { g.end() }

// Mark returns the text that another program passes to EndMarked if this one dies before End.
func (g *Group) Mark() string { return g.mark }
