package replica

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/internal/probe"
)

// fatalDisk kills its node right after a number of writes to the meta store. It begins to count at the ticket.
type fatalDisk struct {
	types.VFS
	node   *testNode
	last   int32
	writes atomic.Int32
}

func (d *fatalDisk) Probe() probe.Probe { return fatalProbe{d} }

type fatalProbe struct{ disk *fatalDisk }

func (p fatalProbe) WrapMeta(m types.MetaStore) types.MetaStore              { return fatalMeta{m, p.disk} }
func (fatalProbe) Append(e []*raft.Log, write func([]*raft.Log) error) error { return write(e) }
func (fatalProbe) Delete(a, b uint64, write func(a, b uint64) error) error   { return write(a, b) }
func (fatalProbe) Opened(raft.LogStore)                                      {}
func (fatalProbe) Applied(*raft.Log)                                         {}
func (fatalProbe) Restored()                                                 {}
func (fatalProbe) Captured() func(string)                                    { return func(string) {} }

type fatalMeta struct {
	types.MetaStore
	disk *fatalDisk
}

func (m fatalMeta) SetStable(key, value []byte) error {
	d := m.disk
	if d.writes.Load() > 0 || string(key) == "GroveCharter" {
		count := d.writes.Add(1)
		if count > d.last {
			return errors.New("the node is dead")
		}
		if count == d.last {
			d.node.listener.Kill()
		}
	}
	return m.MetaStore.SetStable(key, value)
}

// startAndKill starts restored nodes, and kills each victim after a number of writes. It reports whether all victims have
// made that many.
func (r restores) startAndKill(nodes []*testNode, writes int32, victims ...*testNode) (reached bool) {
	for _, n := range victims {
		n.cfg.Disk = &fatalDisk{VFS: fs.New(), node: n, last: writes}
	}
	for _, n := range nodes {
		r.start(n)
	}
	pass(20 * time.Second)
	reached = true
	for _, n := range victims {
		if d := n.cfg.Disk.(*fatalDisk); d.writes.Swap(writes) < writes {
			reached = false
			n.listener.Kill()
		}
		_ = n.log.close(false) // its disk refuses every write
		n.log, n.cfg.Disk = nil, nil
	}
	return reached
}

// charterWrite is the write that stores a charter. It follows those of the ticket and of raft's term.
const charterWrite = 3

// n1 dies before anyone has read its charter, and the others begin another cluster.
func TestKilledFounderJoinsTheOthers(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		r.restoreOn(r.nodes...)
		r.startAndKill(r.nodes, charterWrite, r.nodes[0])
		r.nodes[1].propose(t, "without n1")
		r.run(r.nodes[0])
		r.expectVoters("saved", "without n1")
	})
}
