package core

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/backup"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/leap"
	"github.com/grove-coordination/grove/core/internal/migrate"
	"github.com/grove-coordination/grove/core/internal/prefault"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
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

// KeyExporter reads one counted subtree of a detached state, until that state changes.
type KeyExporter struct {
	state *Detached
	root  sdk.KeyRoot
	view  *tree.KeyView
}

// KeyExporter returns the reader of the keys below a root, or nil if the state has no such root.
func (d *Detached) KeyExporter(root sdk.KeyRoot) *KeyExporter {
	view := tree.Keys(d.machine.Tree, root)
	if view == nil {
		return nil
	}
	return &KeyExporter{state: d, root: root, view: view}
}

// Status returns the revision, the root's node, and the number of keys.
func (e *KeyExporter) Status() sdk.KeyStatus { return e.view.Status() }

// RestoredRevision returns the revision at which a restore at some time would continue. It is above those that the cluster
// has used since this state.
func (e *KeyExporter) RestoredRevision(at time.Time) int64 {
	return leap.Revision(e.view.Revision(), max(at.UnixMilli(), e.state.Time()))
}

// Keys yields all keys in ascending order.
func (e *KeyExporter) Keys() iter.Seq[sdk.Key] {
	return func(yield func(sdk.Key) bool) { e.view.Ascend(sdk.KeyPrefix(""), yield) }
}

// IsStaleLease reports whether a lease comes from a restore, so that its holder must not renew it.
func (e *KeyExporter) IsStaleLease(id int64) bool { return e.state.machine.IsStaleLease(id) }

// Users returns the requests that KeyImporter.AddUsers takes. They have the users and roles only if those are enabled.
func (e *KeyExporter) Users() []access.Request {
	return e.state.machine.Accounts.ExportKeys([]sdk.Identity{sdk.Super, access.KeysFrontend(e.root)}, e.root)
}

// MarkRestored returns a backup whose log ends with entries that make the new cluster skip revisions and terms, which
// clients may know from the time after the backup. The entries depend only on the backup, so all members get the same.
// The entries have the feature level of the backup, so a backup of level 2 skips only terms, and one of level 1
// nothing. The numbers that differ between two restores come from the first leader; see fsm.FirstRecords. From level 5 on
// only that leader skips revisions, so that repeated restores do not take them ahead of the clock.
//
// The new cluster refuses to renew the leases of the backup. Their nodes stay for their time to live.
func MarkRestored(backup disk.Backup) (disk.Backup, error) { return markRestored(backup, false) }

// MarkRestoredWithLeases works like MarkRestored, but the leases stay valid. That is safe only if the backup has every write
// of its cluster. All members must make the same choice, or they do not form one cluster.
func MarkRestoredWithLeases(backup disk.Backup) (disk.Backup, error) {
	backup.Name += " with leases"
	return markRestored(backup, true)
}

func markRestored(backup disk.Backup, keepLeases bool) (disk.Backup, error) {
	level, marked := feature.Level(feature.First), backup
	if backup.Snapshot != nil {
		var read bytes.Buffer
		head, err := fsm.ReadHead(io.TeeReader(backup.Snapshot, &read))
		if err != nil {
			return backup, err
		}
		level, marked.Snapshot = head.Level, io.MultiReader(&read, backup.Snapshot)
	}
	marked.Entries = func(yield func(disk.Stored, error) bool) {
		index, term := backup.Index, backup.Term
		kept, wasKept := txn.Append(nil, fsm.LeaseChoice(true)), false
		for s, err := range backup.Entries {
			if !yield(s, err) || err != nil {
				return
			}
			index, term = s.Index, s.Term
			if s.Kind == disk.KindRecords { // a restored folder that never ran still has the choice of its restore
				wasKept = wasKept || bytes.HasSuffix(s.Data, kept)
			}
			if !level.Has(feature.RestoredRevisions) {
				level = max(level, raisedLevel(s))
			}
		}
		var added []*txn.Txn
		if level.Has(feature.Restores) && !level.Has(feature.RestoredRevisions) {
			added = append(added, &txn.Txn{Kind: txn.Restore})
		}
		if level.Has(feature.Extensions) && (keepLeases || wasKept) {
			added = append(added, fsm.LeaseChoice(keepLeases))
		}
		for _, record := range added {
			index++
			data := batch.AppendRecord(batch.New(0, term), txn.Append(nil, record))
			if !yield(disk.Stored{Index: index, Term: term, Kind: disk.KindRecords, Data: data}, nil) {
				return
			}
		}
		if level.Has(feature.Epochs) {
			yield(disk.Stored{Index: index + 1, Term: term + fsm.RestoreTerms, Kind: disk.KindNoop}, nil)
		}
	}
	return marked, nil
}

// raisedLevel returns the highest feature level that an entry starts, or 0.
func raisedLevel(s disk.Stored) (level feature.Level) {
	entry, _ := s.Entry() // disk.Create reports a damaged one
	for _, record := range entry.Records {
		if t, err := txn.Decode(record); err == nil && t.Kind == txn.Raise {
			level = max(level, feature.Level(t.Level))
		}
	}
	return level
}

var _ replica.Opener = machine{}

// FirstRecords implements replica.Opener.
func (n machine) FirstRecords(term uint64, now int64) (records [][]byte) {
	n.store.View(func(s *fsm.State) {
		for _, t := range fsm.FirstRecords(s, term, now) {
			records = append(records, txn.Append(nil, &t))
		}
	})
	return records
}

// ExpectBackups makes the server of a restored data directory report backups that do not resume. last is the time of the
// restored backup. continuous says that the old cluster had a continuous backup.
func ExpectBackups(dir string, last time.Time, continuous bool) error {
	return backup.Expect(dir, last, continuous)
}

// ContinueAbove returns a backup whose log ends with a zxid that its cluster gave out later, so that a restore continues
// above that one, and above the terms and revisions of its time. The zxid must be above the backup's own, and below 2^53.
// The caller passes the result to MarkRestored.
func ContinueAbove(backup disk.Backup, zxid int64) disk.Backup {
	raised := backup
	raised.Name = fmt.Sprintf("%s above %d", backup.Name, zxid) // members with different logs must not form a cluster
	raised.Entries = func(yield func(disk.Stored, error) bool) {
		index, term := backup.Index, backup.Term
		for s, err := range backup.Entries {
			if !yield(s, err) || err != nil {
				return
			}
			index, term = s.Index, s.Term
		}
		add := func(millis int64, records ...txn.Txn) bool {
			data := batch.New(0, term)
			batch.SetTime(data, millis)
			for i := range records {
				data = batch.AppendRecord(data, txn.Append(nil, &records[i]))
			}
			index++
			return yield(disk.Stored{Index: index, Term: term, Kind: disk.KindRecords, Data: data}, nil)
		}
		if !add(0, txn.Txn{Kind: txn.Raise, Level: uint64(feature.Epochs)}) { // no record of level 1 skips zxids
			return
		}
		// This entry is that of a restore at the time of the zxid. It leaves the steady clock alone, so nothing ages.
		millis := zxid / leap.ZxidsPerMilli
		term = max(term+fsm.RestoreTerms, leap.Term(0, millis*1000))
		add(millis, txn.Txn{Kind: txn.Continue, Above: zxid}, txn.Txn{Kind: txn.Clock, Steady: 1})
	}
	return raised
}

// Imported is the state of a new cluster that takes over the data of a ZooKeeper server from its files. Its sessions
// keep their passwords, and new sessions get such passwords too, until the operator gives up the way back.
type Imported struct {
	*Detached
	importer *fsm.Importer
}

// NewImported begins with a copy that contains all transactions up to a zxid, and perhaps parts of later ones.
func NewImported(zxid int64) *Imported {
	d := NewDetached()
	return &Imported{d, fsm.NewImporter(d.machine, zxid)}
}

// Session adds a session of the copy.
func (i *Imported) Session(s txn.ForeignSession) error {
	i.importer.AddSession(s)
	return nil
}

// Node adds a node of the copy, after its parent. If it has no ACL, a transaction must give it one.
func (i *Imported) Node(f *txn.ForeignNode) error { return i.importer.AddNode(f) }

// Transaction applies a transaction after the copy.
func (i *Imported) Transaction(t *txn.Followed) error {
	i.importer.Apply(t)
	return nil
}

// CheckOrder returns an error if the next transaction shows that earlier ones are missing. It may be wrong about a
// transaction from the time at which the copy was written.
func (i *Imported) CheckOrder(t *txn.Followed) error { return i.importer.CheckOrder(t) }

// DeleteOrphans deletes the ephemeral nodes whose session does not exist after the last transaction, and returns their
// paths. WriteTo deletes them too.
func (i *Imported) DeleteOrphans() []string { return i.importer.DeleteOrphans() }

// CloseWayBack gives new sessions random passwords, for data that does not come from ZooKeeper.
func (i *Imported) CloseWayBack() { i.importer.Phase = fsm.PhaseClosed }

// WriteTo writes the state as a snapshot, with which a cluster begins. It is the same on every machine.
func (i *Imported) WriteTo(w io.Writer) (int64, error) {
	if err := i.importer.Finish(); err != nil {
		return 0, err
	}
	return i.Detached.WriteTo(w)
}

// KeyImporter builds the state of a new cluster that has only the keys of one counted subtree, and leases.
type KeyImporter = fsm.KeyImporter

// NewKeyImporter returns an empty state as of a zxid and a time, and the importer that fills it. The nodes of the subtree
// get the ACL.
func NewKeyImporter(root sdk.KeyRoot, acl []sdk.ACL, revision, zxid int64, at time.Time) (*Detached, *KeyImporter, error) {
	d := NewDetached()
	importer, err := fsm.NewKeyImporter(d.machine, root, acl, revision, zxid, at.UnixMilli())
	return d, importer, err
}
