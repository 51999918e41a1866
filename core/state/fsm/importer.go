package fsm

import (
	"fmt"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Importer builds the state of a new cluster from the files of a ZooKeeper server.
type Importer struct {
	Phase Phase // of the result; at first PhaseServing, in which sessions keep their passwords

	machine    *Machine
	missingACL map[string]struct{} // the nodes that still need an ACL from a transaction
	last       tree.Stamp          // of the latest known transaction
}

// NewImporter prepares a new machine for a copy that contains all transactions up to a zxid, and perhaps parts of later
// ones.
func NewImporter(m *Machine, zxid int64) *Importer {
	m.Level, m.Zxid, m.Migration.Phase = feature.Newest, zxid, PhaseCopying
	m.adoptLevel()
	return &Importer{Phase: PhaseServing, machine: m, missingACL: make(map[string]struct{})}
}

// AddSession adds a session of the copy.
func (i *Importer) AddSession(s txn.ForeignSession) { i.machine.adoptSession(s.ID, s.Timeout) }

// AddNode adds a node of the copy, after its parent. If the node has no ACL, a transaction must give it one.
func (i *Importer) AddNode(node *txn.ForeignNode) error {
	if err := sdk.ValidatePath(node.Path); err != nil {
		return fmt.Errorf("a node has the path %.100q: %w", node.Path, err)
	}
	if node.ACL == nil {
		i.missingACL[node.Path] = struct{}{}
	}
	if node.Stat.Mzxid > i.last.Zxid {
		i.last = tree.Stamp{Zxid: node.Stat.Mzxid, Time: node.Stat.Mtime}
	}
	if !i.machine.Tree.Plant((*tree.Foreign)(node)) {
		return fmt.Errorf("the node %s has no parent", node.Path)
	}
	return nil
}

// Apply applies a transaction that follows the copy.
func (i *Importer) Apply(t *txn.Followed) {
	i.machine.applyFollowed(t)
	i.last = tree.Stamp{Zxid: t.Zxid, Time: t.Time}
	for k := range t.Ops {
		if op := &t.Ops[k]; op.Kind != sdk.OpSetData {
			delete(i.missingACL, op.Path)
		}
	}
}

// CheckOrder returns an error if a transaction changes a node that an earlier transaction must have made or changed. That
// shows a gap, unless the copy was still being written at that time.
func (i *Importer) CheckOrder(t *txn.Followed) error {
	if len(t.Ops) == 0 {
		return nil
	}
	op := &t.Ops[0] // the others may depend on it
	path := op.Path
	switch op.Kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
		path, _ = sdk.SplitPath(path)
	case sdk.OpSetData, sdk.OpSetACL:
	default:
		return nil
	}
	switch stat, exists := i.machine.Tree.Stat(path); {
	case !exists:
		return fmt.Errorf("transaction %#x needs the node %s, which does not exist", t.Zxid, path)
	case op.Kind == sdk.OpSetData && skipsVersion(stat.Version, op.Version) && !sdk.Below(path, sdk.ZooKeeperRoot):
		return fmt.Errorf("transaction %#x gives %s version %d after version %d", t.Zxid, path, op.Version, stat.Version)
	}
	return nil
}

// skipsVersion reports whether a version is more than one write after another. Versions wrap around, and ZooKeeper 3.9
// leaves out -1.
func skipsVersion(before, after int32) bool { return after-before > 1 && (before != -2 || after != 0) }

// DeleteOrphans deletes the ephemeral nodes whose session does not exist, as ZooKeeper does when it starts. It returns their
// paths. The caller has applied all transactions.
func (i *Importer) DeleteOrphans() (paths []string) {
	m := i.machine
	for _, id := range m.LostSessions() {
		paths = append(paths, m.Tree.Ephemerals(id)...)
		at := tree.Stamp{Zxid: max(m.Zxid, i.last.Zxid), Time: i.last.Time}
		m.effects = m.Tree.Follow(at, id, []sdk.Op{{Kind: sdk.OpCloseSession}}, m.effects[:0])
		tree.Release(m.Tree)
	}
	return paths
}

// Finish completes the state; a second call changes nothing. The clocks continue from the last transaction, because every
// member must get the same snapshot, whenever it runs the import.
func (i *Importer) Finish() error {
	m := i.machine
	for path := range i.missingACL {
		if _, exists := m.Tree.Stat(path); exists {
			return fmt.Errorf("the ACL of the node %s is missing", path)
		}
	}
	if m.Migration.Phase != i.Phase {
		i.DeleteOrphans()
		m.Migration.Phase = i.Phase
		m.Time = max(i.last.Time, 1) // at 0 the clock would not run
		m.Steady = m.Time
		m.Feed, m.acls = feed.NewAfter(m.feedLimits, m.Zxid), aclLog{after: m.Zxid}
		m.resetClosings()
		m.skipEnsembleEpochs()
	}
	return nil
}
