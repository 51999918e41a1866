package migration

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Taken says what was taken over from a ZooKeeper server.
type Taken struct {
	Snapshot     string      `json:"snapshot"`     // the file; "" if the logs have everything
	Transactions int         `json:"transactions"` // of the logs after it
	Zxid         int64       `json:"zxid"`         // of the last one
	Nodes        int64       `json:"nodes"`
	Sessions     int         `json:"sessions"`
	Damaged      []string    `json:"damaged,omitempty"` // newer snapshots that cannot be read, and why
	Torn         []string    `json:"torn,omitempty"`    // places where a log has a record that is not complete
	Orphans      []string    `json:"orphans,omitempty"` // ephemeral nodes that were deleted, because their session does not exist
	Warning      string      `json:"warning,omitempty"` // why writes may be missing
	Left         []core.Left `json:"left,omitempty"`    // what clients cannot use as they could before
}

// Restore makes the data folder of a node of a new cluster from the files of a stopped ZooKeeper server: of this node
// alone, or of members, who are all restored from files with the same contents. The folder must be missing or empty.
// cipher encrypts it, unless it is nil.
func Restore(from Source, dir, node string, members []cluster.Member, cipher disk.Cipher) (taken Taken, err error) {
	if err := offline.Vacant(dir); err != nil {
		return taken, err
	}
	state, taken, err := read(from)
	if err != nil {
		return taken, err
	}
	name, err := nameOf(state)
	if err != nil {
		return taken, fmt.Errorf("%s: %w", cmp.Or(taken.Snapshot, from.Data), err)
	}
	taken.Left = state.Left(wire.DefaultFrameLimit)
	return taken, createNamed(state, name, dir, node, members, cipher)
}

// Create makes such a data folder from a state.
func Create(state *core.Imported, dir, node string, members []cluster.Member, cipher disk.Cipher) error {
	name, err := nameOf(state)
	if err != nil {
		return err
	}
	return createNamed(state, name, dir, node, members, cipher)
}

// nameOf returns a hash of the state, by which members with different data refuse each other.
func nameOf(state *core.Imported) (string, error) {
	sum := sha256.New()
	_, err := state.WriteTo(sum)
	return hex.EncodeToString(sum.Sum(nil)), err
}

func createNamed(state *core.Imported, name, dir, node string, members []cluster.Member, cipher disk.Cipher) error {
	snapshot, w := io.Pipe()
	go func() {
		_, err := state.WriteTo(w)
		w.CloseWithError(err)
	}()
	backup := disk.Backup{
		Snapshot: snapshot, Index: 1, Term: 1, Name: name,
		Entries: func(func(disk.Stored, error) bool) {},
	}
	return errors.Join(offline.Create(dir, node, members, backup, cipher), snapshot.Close())
}

// read reads the newest snapshot that is whole, and the logs after it. Logs that begin with the first transaction need no
// snapshot: ZooKeeper 3.4 writes its first one late.
func read(from Source) (state *core.Imported, taken Taken, err error) {
	l, err := list(from)
	if err != nil {
		return nil, taken, err
	}
	copied, file, damaged := newest(l.snapshots)
	switch {
	case copied != nil:
		taken.Snapshot = file.Path
	case l.beginsAtStart():
		copied = newFiles(0)
	case damaged != nil:
		return nil, taken, damaged[0]
	default:
		return nil, taken, l.noSnapshot()
	}
	for _, err := range damaged {
		taken.Damaged = append(taken.Damaged, err.Error())
	}
	if taken.Torn, err = copied.replay(l.logFolder); err == nil {
		taken.Warning, err = l.checkLogs(copied)
	}
	if err != nil && damaged != nil {
		err = fmt.Errorf("%w; and the log does not go on from the snapshot before: %w", damaged[0], err)
	}
	state = copied.state
	taken.Orphans = state.DeleteOrphans()
	sessions, _ := state.Sessions()
	taken.Transactions, taken.Zxid, taken.Nodes, taken.Sessions = copied.count, state.Zxid(), state.Nodes(), len(sessions)
	return state, taken, err
}

// newest reads the newest snapshot that is whole. The errors are those of the others before it.
func newest(snapshots []zkdata.File) (copied *files, file zkdata.File, damaged []error) {
	for _, file := range snapshots {
		copied := newFiles(file.Zxid)
		err := zkdata.ReadSnapshot(file, copied)
		if err == nil {
			return copied, file, damaged
		}
		damaged = append(damaged, err)
	}
	return nil, file, damaged
}

// files builds the state from a snapshot and the logs after it, and notes what shows whether logs are missing.
type files struct {
	events
	state *core.Imported

	from      int64           // the zxid of the snapshot
	newest    int64           // the latest zxid in its nodes
	count     int             // the transactions after it
	epochEnds map[int64]int64 // by epoch: the last of these transactions
	gap       error           // the first transaction that does not fit on those before
}

func newFiles(zxid int64) *files {
	f := &files{state: core.NewImported(zxid), from: zxid, epochEnds: make(map[int64]int64)}
	f.events = events{Copier: stored{f: f}, odd: make(map[int64]bool)}
	return f
}

// replay applies the transactions after the snapshot.
func (f *files) replay(logs string) (torn []string, err error) {
	return zkdata.ReadLogs(logs, f.from, f.Txn)
}

// stored is a Copier for files, which have no leader.
type stored struct {
	core.Copier
	f *files
}

// Session implements core.Copier.
func (s stored) Session(session txn.ForeignSession) error { return s.f.state.Session(session) }

// Node implements core.Copier.
func (s stored) Node(node *txn.ForeignNode) error {
	if !sdk.Below(node.Path, sdk.ZooKeeperRoot) { // a server writes its configuration without a transaction
		s.f.newest = max(s.f.newest, node.Stat.Mzxid, node.Stat.Pzxid)
	}
	return s.f.state.Node(node)
}

// Transaction implements core.Copier. The zxids do not show a gap before a new epoch, so there it checks the contents.
func (s stored) Transaction(t *txn.Followed) error {
	f := s.f
	if f.gap == nil && t.Zxid>>32 > max(f.from, f.newest)>>32 {
		f.gap = f.state.CheckOrder(t)
	}
	f.count++
	f.epochEnds[t.Zxid>>32] = t.Zxid
	return f.state.Transaction(t)
}
