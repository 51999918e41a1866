package soak

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	measureEvery = 20 * time.Millisecond
	listEvery    = 25 // measurements between two looks for new frontends
)

// memoryGuard does the job of a cgroup: it kills a server that passes the limit together with its frontends.
type memoryGuard struct {
	limit   int64
	report  *teams.Report
	peak    atomic.Int64
	cancel  context.CancelFunc
	running sync.WaitGroup // stop ends this goroutine
}

func guardMemory(nodes []*node, limit int64, report *teams.Report) *memoryGuard {
	ctx, cancel := context.WithCancel(context.Background())
	g := &memoryGuard{limit: limit, report: report, cancel: cancel}
	g.running.Go(func() {
		pids, frontends := make([]int, len(nodes)), make([][]int, len(nodes))
		for round := 0; sleep.For(ctx, measureEvery); round++ {
			for i, n := range nodes {
				if pid := n.Pid(); pid != pids[i] || round%listEvery == 0 {
					pids[i] = pid
					frontends[i] = startedFrontends(n)
				}
				g.measure(n, pids[i], frontends[i])
			}
		}
	})
	return g
}

// startedFrontends returns the frontends of a node. Until a child has started its program, it shares the server's memory.
func startedFrontends(n *node) []int {
	children, _ := n.Frontends() // a server that does not run has none
	return slices.DeleteFunc(children, func(pid int) bool {
		args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return !bytes.Contains(args, []byte("\x00frontend\x00"))
	})
}

func (g *memoryGuard) measure(n *node, pid int, frontends []int) {
	own := testcluster.Memory(pid)
	if own == 0 {
		return
	}
	all := own
	for _, frontend := range frontends {
		all += testcluster.Memory(frontend)
	}
	g.peak.Store(max(g.peak.Load(), all))
	g.report.Note(teams.Memory, all <= g.limit, "%s had %d MiB, and its frontends %d MiB", n.ID, own>>20, (all-own)>>20)
	if all > g.limit {
		_ = n.Signal(os.Kill) // it may have exited meanwhile
	}
}

func (g *memoryGuard) stop() {
	g.cancel()
	g.running.Wait()
}
