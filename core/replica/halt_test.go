package replica

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// olderMachine cannot read snapshots: a newer version has written them.
type olderMachine struct{ *testMachine }

func (olderMachine) Restore(io.Reader) error {
	return fmt.Errorf("format version 9: %w", ErrNewerVersion)
}

// An older version of the program does not start with the snapshots of a newer one. It names the cause, and does not say
// that the folder is damaged. The newer version opens the folder afterwards.
func TestSnapshotOfANewerVersion(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		n.propose(t, "a", "b")
		c.settle()
		if err := n.log.Snapshot(); err != nil {
			t.Fatal(err)
		}
		c.stop(n)
		cfg := n.cfg
		cfg.Listener = c.net.Listen("n1")
		_, err := Open(cfg, olderMachine{new(testMachine)})
		if !errors.Is(err, ErrNewerVersion) || errors.Is(err, disk.ErrDamaged) || !strings.Contains(err.Error(), "format version 9") {
			t.Errorf("open: %v", err)
		}
		c.start(n)
		if got := summary(c.same()); got != "records: a b" {
			t.Errorf("the newer version has %s", got)
		}
	})
}

// secondSnapshotOnly is an older version, which can read the older one of two snapshots.
type secondSnapshotOnly struct {
	*testMachine
	refused bool
}

func (m *secondSnapshotOnly) Restore(r io.Reader) error {
	if !m.refused {
		m.refused = true
		return fmt.Errorf("format version 9: %w", ErrNewerVersion)
	}
	return m.testMachine.Restore(r)
}

// The older version can read the older snapshot, but the log behind it is deleted. It must not say that the folder is
// damaged: the operator would delete good data.
func TestOnlyTheOlderSnapshotCanBeRead(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for range 3 {
			for range 5 {
				n.propose(t, "a")
				c.settle()
			}
			if err := n.log.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		c.stop(n)
		cfg := n.cfg
		cfg.Listener = c.net.Listen("n1")
		if _, err := Open(cfg, &secondSnapshotOnly{testMachine: new(testMachine)}); !errors.Is(err, ErrNewerVersion) || errors.Is(err, disk.ErrDamaged) {
			t.Errorf("open: %v", err)
		}
	})
}

// After a repair, raft installs a snapshot that is older than the copied one. The entries between the two are applied.
func TestOlderSnapshotAfterARepair(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		n.propose(t, "a")
		c.settle()
		if err := n.log.Snapshot(); err != nil {
			t.Fatal(err)
		}
		snapshots := n.log.store.Snapshots()
		list, err := snapshots.List()
		if err != nil {
			t.Fatal(err)
		}
		meta, snapshot, err := snapshots.Open(list[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		defer snapshot.Close()
		m := new(testMachine)
		f := &fsm{machine: m, logger: n.log.cfg.Logger, transport: new(peer.Transport), halt: halt{covered: meta.Index + 2, changed: func(error) {}}}
		if err := f.Restore(snapshot); err != nil {
			t.Fatal(err)
		}
		f.ApplyBatch([]*raft.Log{{Index: meta.Index + 1, Term: 1, Data: packed(1, 10, "b")}, {Index: meta.Index + 2, Term: 1, Data: packed(1, 10, "c")}})
		if got := summary(m.state()); got != "records: a b c" {
			t.Errorf("the node has %s", got)
		}
	})
}

// Two nodes cannot read an entry, and one of them leads. They transfer the leadership to the third node, and
// not to each other again and again.
func TestHaltedNodesLeaveTheLeadershipToAnother(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		for _, n := range c.nodes {
			c.net.Slow(n.cfg.ID, time.Millisecond) // an election takes time
		}
		for _, n := range c.nodes[:2] {
			n.halt = ErrNewerVersion
		}
		c.nodes[0].propose(t, "check")
		pass(3 * time.Second)
		if s := c.nodes[2].log.Status(); s.Leader != "n3" {
			t.Errorf("in term %d the leader is %q, want n3", s.Term, s.Leader)
		}
	})
}
