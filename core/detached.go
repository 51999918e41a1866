package core

import (
	"context"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/backup/migrate"
	"github.com/grove-coordination/grove/core/base/prefault"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Detached is the replicated state of a cluster in a program that is no member: it reads what a stopped node has stored. It
// is the state machine alone, without a server around it. It is used by one goroutine at a time.
type Detached struct {
	machine *fsm.Machine
	decoder *fsm.Decoder
}

// NewDetached makes the state that a new cluster has.
func NewDetached() *Detached { return &Detached{fsm.New(feed.Limits{}), new(fsm.Decoder)} }

// Restore replaces the state by that of a snapshot.
func (d *Detached) Restore(r io.Reader) error {
	restored, err := fsm.ReadSnapshot(r, feed.Limits{}, prefault.New().Allocate)
	if err == nil {
		d.machine.Replace(restored)
	}
	return err
}

// Apply applies an entry of the log. Entries must come in their order.
func (d *Detached) Apply(e replica.Entry) error {
	defer d.decoder.Reset()
	records, err := d.decoder.Decode([]replica.Entry{e})
	if err != nil {
		return err
	}
	return d.machine.Apply(&e, records)
}

// Members applies an entry of the log that says who the members are.
func (d *Detached) Members(members []cluster.Member) { d.machine.ApplyMembers(sdkMembers(members)) }

// Voters returns the members that have a vote.
func (d *Detached) Voters() (voters []cluster.Member) {
	for _, m := range d.machine.Roster.Members() {
		if !m.Observer {
			voters = append(voters, cluster.Member{ID: m.ID, Addr: m.Addr})
		}
	}
	return voters
}

// Zxid is that of the last transaction.
func (d *Detached) Zxid() int64 { return d.machine.Zxid }

// RestoredZxid returns the zxid above which a restore at some time would continue. It is above those that the cluster has
// used since this state.
func (d *Detached) RestoredZxid(at time.Time) int64 {
	return leap.Zxid(d.Zxid(), d.Time(), at.UnixMilli())
}

// Time is that of the last entry of the log, in milliseconds since the Unix epoch; 0 if there was none.
func (d *Detached) Time() int64 { return d.machine.Time }

// Nodes is the number of nodes.
func (d *Detached) Nodes() int64 { return d.machine.Tree.Len() }

// Spaces returns the spaces in the order of their names.
func (d *Detached) Spaces() (spaces []access.Space) {
	for _, space := range d.machine.Accounts.Spaces() {
		spaces = append(spaces, *space)
	}
	return spaces
}

// EphemeralLeases returns the number of ephemeral nodes with a time to live.
func (d *Detached) EphemeralLeases() int64 { return int64(d.machine.Tree.EphemeralLeases()) }

// Copying reports whether the cluster was still copying a ZooKeeper ensemble, so that it has only a part of the data.
func (d *Detached) Copying() bool { return d.machine.Migration.Phase == fsm.PhaseCopying }

// Left lists what clients cannot use as they could in a ZooKeeper ensemble, if they can write so many bytes of data.
func (d *Detached) Left(maxData int) []Left {
	image := d.machine.Tree.Capture()
	defer image.Release()
	return migrate.FindUnusable(context.Background(), image.Walk("/", fsm.NoLock{}), maxData)
}

// Export calls visit for every node: see tree.Tree.Export.
func (d *Detached) Export(visit func(*txn.ForeignNode) error) error {
	return d.machine.Tree.Export(func(f *tree.Foreign) error { return visit((*txn.ForeignNode)(f)) })
}

// Sessions lists the sessions in ascending order of their ids. Own tells of each whether its password is one that
// ZooKeeper would not give it.
func (d *Detached) Sessions() (list []txn.ForeignSession, own []bool) {
	for _, id := range d.machine.Sessions.IDs() {
		registered := d.machine.Sessions.Get(id)
		list = append(list, txn.ForeignSession{ID: id, Timeout: registered.Timeout})
		password := sdk.DerivedPassword(id)
		own = append(own, !registered.Opens(password[:]))
	}
	return list, own
}

// WriteTo writes the state as a snapshot.
func (d *Detached) WriteTo(w io.Writer) (int64, error) {
	image, err := d.machine.Capture()
	if err != nil {
		return 0, err
	}
	defer image.Release()
	return image.Encode(w, fsm.NoLock{})
}

// SkipHead reads what comes before the tree in a snapshot, and returns the zxid and the time of the state.
func SkipHead(r io.Reader) (zxid int64, at time.Time, err error) {
	s, err := fsm.ReadHead(r)
	if err != nil {
		return 0, time.Time{}, err
	}
	return s.Zxid, time.UnixMilli(s.Time), nil
}

// SnapshotCounts says what a snapshot holds.
type SnapshotCounts struct {
	Zxid     int64
	Time     time.Time
	Nodes    int64
	Sessions int
	Accounts AccountCounts
}

// CountSnapshot reads a snapshot up to its change log, and counts what it has.
func CountSnapshot(r io.Reader) (SnapshotCounts, error) {
	s, err := fsm.ReadUpToFeed(r)
	if err != nil {
		return SnapshotCounts{}, err
	}
	return SnapshotCounts{s.Zxid, time.UnixMilli(s.Time), s.Tree.Len(), s.Sessions.Len(), s.Accounts.Counts()}, nil
}

// KeyRoots returns the roots of all counted subtrees, in ascending order.
func (d *Detached) KeyRoots() []string {
	return slices.Sorted(maps.Keys(maps.Collect(tree.CountedRoots(d.machine.Tree))))
}

// AccountCounts returns the numbers of accounts, roles, tokens and spaces.
func (d *Detached) AccountCounts() AccountCounts { return d.machine.Accounts.Counts() }
