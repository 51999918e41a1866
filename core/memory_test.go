package core

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// roomFor returns a Config.Memory with a fixed capacity.
func roomFor(capacity int64) func(int64) MemoryBudget {
	return func(int64) MemoryBudget {
		return MemoryBudget{Limit: 4 * capacity, Capacity: capacity, Steady: capacity}
	}
}

var tenthOfMiB = strings.Repeat("x", 1<<20/10)

// fill creates nodes of a tenth of a MiB until one is refused, and returns how many it has created.
func (c *client) fill() int {
	c.t.Helper()
	for i := range 100 {
		switch m := c.ask(create(fmt.Sprint("/n", i), tenthOfMiB)); m.Code {
		case sdk.OK:
		case sdk.CodeSystemError:
			return i
		default:
			c.t.Fatal(m.Code)
		}
	}
	c.t.Fatal("10 MiB were accepted")
	return 0
}

func remove(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: -1} }

func statusOf(t *testing.T, n *Node) sdk.Status {
	t.Helper()
	s, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The data fills the capacity. The node takes only deletes, also after a restart, and takes writes again right after them.
func TestLittleMemoryLeavesDeletes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var audited atomic.Value
		cfg := Config{ID: "n1", Dir: t.TempDir(), Memory: roomFor(1 << 20), Audit: func(a *Audited) { audited.Store(a.Reason) }}
		n := openNode(t, cfg)
		if created := openClient(t, n, sdk.Login{}).fill(); created != 10 {
			t.Errorf("%d nodes were created", created)
		}
		const reason = "little memory: the data takes 1 MiB, and n1 has room for 1 MiB within its limit of 4 MiB: " + sdk.OnlyDeletes
		if s := statusOf(t, n); !s.Serving || s.Shortage() != reason || audited.Load() != reason || !n.MemoryUse().Full {
			t.Errorf("serving %v, warnings %q, audit %q, %+v", s.Serving, s.Warnings, audited.Load(), n.MemoryUse())
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = openNode(t, cfg)
		c := openClient(t, n, sdk.Login{})
		for _, op := range []sdk.Op{
			create("/b", ""),
			{Kind: sdk.OpSetData, Path: "/n0", Version: -1},
			{Kind: sdk.OpMulti, Ops: []sdk.Op{remove("/n0"), create("/b", "")}},
		} {
			if m := c.ask(op); m.Code != sdk.CodeSystemError {
				t.Errorf("%v: %v", op.Kind, m.Code)
			}
		}
		c.must(remove("/n0"))
		c.must(create("/b", ""))
		if s := statusOf(t, n); s.Shortage() != "" || len(s.Warnings) != 1 {
			t.Errorf("at 90 %% the warnings are %q", s.Warnings)
		}
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{remove("/n1"), remove("/n2")}})
		await(t, "the warning ends at 70 %", func() bool { return len(statusOf(t, n).Warnings) == 0 }) // it may follow the reply
	})
}

// A client has its reply before the rest of the batch is applied. The gate is closed by then.
func TestGateClosesBeforeTheReply(t *testing.T) {
	g := wired(t, Config{Memory: roomFor(1 << 20)}, nil).memory
	data := tree.New()
	for i := range 10 {
		if g.refusal() != "" {
			t.Fatalf("the gate is closed after %d nodes", i)
		}
		op := create(fmt.Sprint("/n", i), tenthOfMiB)
		data.Write(tree.Stamp{Zxid: int64(i + 1)}, tree.Actor{}, &op, nil)
		g.beforeReply(data)
	}
	if g.refusal() == "" {
		t.Error("the gate is open, and the data takes all the room")
	}
}

// Data that was overwritten does not count, although the change log has it.
func TestOverwritesNeedNoMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClient(t, openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)}), sdk.Login{})
		c.must(create("/a", ""))
		for range 50 {
			c.must(sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte(tenthOfMiB), Version: -1})
		}
	})
}

// Many clients write at the same moment. The data exceeds the capacity only by the window.
func TestBulkLoadStopsAtTheCapacity(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const capacity = 2 << 20
		n := openNode(t, Config{ID: "n1", Memory: roomFor(capacity)})
		var clients []*client
		for range 60 {
			clients = append(clients, openClient(t, n, sdk.Login{}))
		}
		var writing sync.WaitGroup
		for i, c := range clients {
			writing.Go(func() {
				if m, err := c.try(create(fmt.Sprint("/n", i), tenthOfMiB)); err != nil || m.Code != sdk.OK && m.Code != sdk.CodeSystemError {
					t.Error(m.Code, err)
				}
			})
		}
		writing.Wait()
		if use := n.MemoryUse(); !use.Full || use.Data > capacity+capacity/2 {
			t.Errorf("%+v", use)
		}
	})
}

// A cluster without memory for the data of an ensemble stops copying it, and says so.
func TestMigrationNeedsMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Ensemble: newFakeEnsemble(1), Memory: roomFor(1)})
		awaitLevel(t, n)
		if r := step(t, n, MigrationRequest{Do: "start", From: "zk1:2888"}); r.Error != "" {
			t.Fatal(r.Error)
		}
		await(t, "the status names the reason", func() bool {
			link := step(t, n, MigrationRequest{Do: "status"}).Link
			return link != nil && strings.Contains(link.Problem, "little memory")
		})
	})
}
