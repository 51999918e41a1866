package core

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/backup"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// askBackup sends a request as a superuser does.
func (c *client) askBackup(r BackupRequest) BackupReply {
	c.t.Helper()
	change := r.Reshape()
	reply, err := ParseBackupReply(string(c.must(sdk.Op{Kind: sdk.OpReconfig, Members: &change}).Result.Data))
	if err != nil {
		c.t.Fatal(err)
	}
	return reply
}

func operator(t *testing.T, n *Node) *client {
	return openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
}

// readBackup reads a backup to its end.
func (c *client) readBackup(id uint64) []byte {
	c.t.Helper()
	var all []byte
	for end := false; !end; {
		part := c.askBackup(BackupRequest{Do: "read", ID: id})
		if part.Error != "" {
			c.t.Fatal(part.Error)
		}
		all, end = append(all, part.Data...), part.End
	}
	return all
}

// A backup that is read from a follower while clients write, and the changes behind it, give the whole state of the cluster,
// byte for byte.
func TestBackupAndChangesGiveTheState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		_, followers := c.leader()
		n := c.nodes[followers[0]]
		reader := operator(t, n)
		reader.must(create("/w", ""))
		reader.must(create("/large", strings.Repeat("0123456789", 90_000)))
		ctx, stop := context.WithCancel(within(t))
		progress := make(chan struct{}, 1e6)
		written := make(chan []int, 1)
		go func() { written <- write(ctx, t, c.nodes[followers[1]], "/w", progress) }()
		for range 20 {
			<-progress
		}
		begun := reader.askBackup(BackupRequest{Do: "begin"})
		if begun.Error != "" || begun.Zxid == 0 || begun.Nodes == 0 {
			t.Fatalf("%+v", begun)
		}
		for range 100 {
			<-progress // before anything is read, so that the backup must not contain it
		}
		state, err := disk.DecompressSnapshot(bytes.NewReader(reader.readBackup(begun.ID)))
		if err != nil {
			t.Fatal(err)
		}
		d := NewDetached()
		if err := d.Restore(state); err != nil {
			t.Fatal(err)
		}
		if d.Zxid() != begun.Zxid || d.Nodes() != begun.Nodes {
			t.Errorf("the backup has zxid %#x and %d nodes, and not %#x and %d", d.Zxid(), d.Nodes(), begun.Zxid, begun.Nodes)
		}
		stop()
		<-written
		at := BackupRequest{Do: "changes", Cluster: begun.Cluster, Index: begun.Index, Term: begun.Term}
		await(t, "the changes give the state", func() bool {
			reply := reader.askBackup(at)
			if reply.Error != "" {
				t.Fatal(reply.Error)
			}
			for rest := reply.Data; len(rest) > 0; {
				var e disk.Stored
				var err error
				if e, rest, err = disk.DecodeFramed(rest); err != nil {
					t.Fatal(err)
				}
				if e.Index != at.Index+1 {
					t.Fatalf("entry %d follows on %d", e.Index, at.Index)
				}
				at.Index, at.Term = e.Index, e.Term
				entry, err := e.Entry()
				if err != nil {
					t.Fatal(err)
				}
				if err := d.Apply(entry); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			if _, err := d.WriteTo(&out); err != nil {
				t.Fatal(err)
			}
			return bytes.Equal(out.Bytes(), capture(t, n))
		})
	})
}

// Only a superuser reads a backup, from the node that has begun it, and two at a time.
func TestBackupLimits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		change := BackupRequest{Do: "begin"}.Reshape()
		if got := openClient(t, n, sdk.Login{}).ask(sdk.Op{Kind: sdk.OpReconfig, Members: &change}); got.Code != sdk.CodeNoAuth {
			t.Errorf("anybody gets %v", got.Code)
		}
		c := operator(t, n)
		first, second := c.askBackup(BackupRequest{Do: "begin"}), c.askBackup(BackupRequest{Do: "begin"})
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; !strings.Contains(got, "try again later") {
			t.Errorf("a third backup: %q", got)
		}
		c.askBackup(BackupRequest{Do: "end", ID: first.ID})
		for _, id := range []uint64{first.ID, 7} {
			if got := c.askBackup(BackupRequest{Do: "read", ID: id}).Error; !strings.Contains(got, "no such backup") {
				t.Errorf("a backup that is closed: %q", got)
			}
		}
		c.readBackup(second.ID)
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error(got)
		}
		other := operator(t, n)
		if got := other.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error(got)
		}
		if err := other.Close(); err != nil {
			t.Error(err)
		}
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error("the backup of a session that has ended counts: ", got)
		}
		if got := c.askBackup(BackupRequest{Do: "steal"}).Error; got != `a backup has no step "steal"` {
			t.Error(got)
		}
	})
}

// Who has entries that this cluster does not have learns that only a new backup helps.
func TestBackupGaps(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", SnapshotTrailing: 1})
		c := operator(t, n)
		begun := c.askBackup(BackupRequest{Do: "begin"})
		c.readBackup(begun.ID)
		ask := func(cluster string, index, term uint64) BackupReply {
			return c.askBackup(BackupRequest{Do: "changes", Cluster: cluster, Index: index, Term: term})
		}
		if r := ask(begun.Cluster, begun.Index, begun.Term); r.Gap || r.Error != "" {
			t.Errorf("%+v", r)
		}
		if r := ask("another", begun.Index, begun.Term); !r.Gap || !strings.Contains(r.Error, "another cluster") {
			t.Errorf("%+v", r)
		}
		if r := ask(begun.Cluster, begun.Index, begun.Term+1); !r.Gap || !strings.Contains(r.Error, "has other entries") {
			t.Errorf("%+v", r)
		}
		if r := ask(begun.Cluster, begun.Index+1e6, begun.Term); r.Gap || len(r.Data) > 0 {
			t.Errorf("the future: %+v", r)
		}
	})
}

// A node that is closed ends the backups that are read from it.
func TestCloseEndsBackups(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := operator(t, n)
		c.must(create("/a", strings.Repeat("x", backup.PartSize)))
		begun := c.askBackup(BackupRequest{Do: "begin"})
		if begun.Error != "" {
			t.Fatal(begun.Error)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
		if r := n.backups.Handle(within(t), c.Info().ID, BackupRequest{Do: "read", ID: begun.ID}); r.Error == "" {
			t.Errorf("read %d bytes after the end", len(r.Data))
		}
	})
}

func TestBackupsGetTheEntriesThatTheirLevelKnows(t *testing.T) {
	raise := func(index, packedIn, level uint64) disk.Stored {
		record := txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: level})
		return disk.Stored{Index: index, Term: 2, Data: batch.AppendRecord(batch.New(0, packedIn), record)}
	}
	snapshotAt := func(level uint64) []byte {
		var out bytes.Buffer
		state := NewDetached()
		entry, _ := raise(1, 2, level).Entry()
		if err := state.Apply(entry); err != nil {
			t.Fatal(err)
		}
		if _, err := state.WriteTo(&out); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	for name, test := range map[string]struct {
		snapshot []byte
		log      []disk.Stored
		added    int
	}{
		"level 1":               {snapshot: snapshotAt(1)},
		"level 2":               {snapshot: snapshotAt(2), added: 1},
		"level 3":               {snapshot: snapshotAt(3), added: 2},
		"level 5":               {snapshot: snapshotAt(5), added: 1},
		"raised from 4 to 5":    {snapshot: snapshotAt(4), log: []disk.Stored{raise(2, 2, 5)}, added: 1},
		"raised to 2":           {log: []disk.Stored{raise(1, 2, 2)}, added: 1},
		"raised to 3":           {log: []disk.Stored{raise(1, 2, 3), raise(2, 2, 2)}, added: 2},
		"raised after snapshot": {snapshot: snapshotAt(2), log: []disk.Stored{raise(2, 2, 3)}, added: 2},
		"raise without effect":  {snapshot: snapshotAt(2), log: []disk.Stored{raise(2, 1, 3)}, added: 1},
	} {
		backup := disk.Backup{Entries: func(yield func(disk.Stored, error) bool) {
			for i := 0; i < len(test.log) && yield(test.log[i], nil); i++ {
			}
		}}
		if test.snapshot != nil {
			backup.Snapshot, backup.Index, backup.Term = bytes.NewReader(test.snapshot), 1, 2
		}
		marked, err := MarkRestored(backup)
		if err != nil {
			t.Fatal(name, err)
		}
		if test.snapshot != nil {
			if got, _ := io.ReadAll(marked.Snapshot); !bytes.Equal(got, test.snapshot) {
				t.Errorf("%s: the snapshot has changed", name)
			}
		}
		added := -len(test.log)
		for range marked.Entries {
			added++
		}
		if added != test.added {
			t.Errorf("%s: %d entries were added", name, added)
		}
	}
}

// The zxids have jumped by 199 days after the backup, and the operator names one of them.
func TestBackupContinuesAboveALaterZxid(t *testing.T) {
	now := time.Now().UnixMilli()
	later := now<<10 + 1<<44 + 77
	for level := uint64(feature.First); level <= feature.Newest; level++ {
		data := batch.AppendRecord(batch.New(0, 2), txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: level}))
		batch.SetTime(data, now)
		saved := disk.Backup{Entries: func(yield func(disk.Stored, error) bool) { yield(disk.Stored{Index: 1, Term: 2, Data: data}, nil) }}
		backup, state := ContinueAbove(saved, later), NewDetached()
		for stored := range backup.Entries {
			entry, err := stored.Entry()
			if err == nil {
				err = state.Apply(entry)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if over, aged := state.Zxid()-later, state.machine.Steady-now; over <= 0 || over > 10_000 || aged != 0 || backup.Name == saved.Name {
			t.Errorf("level %d: the backup %q is %d zxids above, and has aged by %d ms", level, backup.Name, over, aged)
		}
	}
}

const (
	savedLease    = 7
	savedLeaseTTL = 30 * time.Second
)

var (
	grantSaved  = sdk.Op{Kind: sdk.OpGrantLease, Lease: savedLease, TTL: savedLeaseTTL.Milliseconds()}
	attachSaved = sdk.Op{Kind: sdk.OpPut, Path: "/lock", Lease: savedLease}
	renewSaved  = onLease(sdk.OpRenewLease, savedLease)
)

func backupOfSnapshot(snapshot []byte, term uint64) disk.Backup {
	return disk.Backup{Snapshot: bytes.NewReader(snapshot), Index: 100, Term: term, Entries: func(func(disk.Stored, error) bool) {}}
}

// backupWithLease returns a backup in which savedLease has the node /lock and one second left. Another lease lasts long.
func backupWithLease(t *testing.T, level feature.Level) disk.Backup {
	state, now := NewDetached(), time.Now().Add(-time.Hour).UnixMilli()
	apply := func(record txn.Txn) {
		records := [][]byte{txn.Append(nil, &record), txn.Append(nil, &txn.Txn{Kind: txn.Clock, Steady: now})}
		if err := state.Apply(replica.Entry{Term: 2, Time: now, Records: records}); err != nil {
			t.Fatal(err)
		}
	}
	apply(txn.Txn{Kind: txn.Raise, Level: uint64(level)})
	apply(txn.Txn{Kind: txn.Open, Timeout: 4000, Password: make([]byte, 16)})
	session := state.Zxid()
	for seq, op := range []sdk.Op{
		grantSaved, attachSaved, {Kind: sdk.OpGrantLease, TTL: sdk.MaxLeaseTTL},
		{Kind: sdk.OpPut, Path: "/keys"}, {Kind: sdk.OpCountRevisions, Path: "/keys"},
	} {
		apply(txn.Txn{Kind: txn.Write, Session: session, Seq: uint64(seq), Op: op})
	}
	now += grantSaved.TTL - 1000
	apply(txn.Txn{Kind: txn.Continue})
	if level.Has(feature.LeaderLeases) {
		apply(txn.Txn{Kind: txn.Lapse, Steady: 5000, Leases: []txn.Lease{{ID: savedLease, Mzxid: session + 1, End: 6000}}})
	}
	var snapshot bytes.Buffer
	if _, err := state.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	return backupOfSnapshot(snapshot.Bytes(), 2)
}

// leaseRestore is a restored server with a client.
type leaseRestore struct {
	*client
	server *Node
}

func restoreLeases(t *testing.T, backup disk.Backup, mark func(disk.Backup) (disk.Backup, error)) leaseRestore {
	listeners, list := members(t, "n1")
	dir := t.TempDir()
	backup, err := mark(backup)
	if err == nil {
		err = disk.Create(dir, list, backup)
	}
	if err != nil {
		t.Fatal(err)
	}
	n := openNode(t, Config{ID: "n1", Dir: dir, Members: list, PeerListener: listeners[0]})
	return leaseRestore{openClient(t, n, sdk.Login{Timeout: time.Hour}), n}
}

func (r leaseRestore) backup() disk.Backup {
	return backupOfSnapshot(capture(r.t, r.server), r.server.log.Status().Term)
}

// answers sends operations without waiting, and expects one code for all of them.
func (r leaseRestore) answers(want sdk.Code, ops ...sdk.Op) {
	r.t.Helper()
	for i, m := range r.pipeline(ops...) {
		if len(m.Result.Multi) > 0 {
			m.Code = m.Result.Multi[0].Code
		}
		if m.Code != want || m.Result.Refusal != nil {
			r.t.Errorf("%v: got %v, want %v: %v", ops[i].Kind, m.Code, want, m.Result.Refusal)
		}
	}
}

func TestRestoredLeaseIsRefusedAndKeepsItsNodesForItsTime(t *testing.T) {
	for level := feature.Level(feature.Extensions); level <= feature.Newest; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := restoreLeases(t, backupWithLease(t, level), MarkRestored)
				r.answers(sdk.CodeNoLease, renewSaved, attachSaved, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{attachSaved}})
				keys := &sdk.KeyTxn{Else: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: "k"}, Lease: savedLease}}}
				r.answers(sdk.CodeNoLease, sdk.Op{Kind: sdk.OpKeys, Path: "/keys", Keys: keys})
				r.answers(sdk.CodeNodeExists, grantSaved)
				r.answers(sdk.OK, onLease(sdk.OpRenewLease, r.grantLease(time.Minute)))

				time.Sleep(savedLeaseTTL - 2*time.Second)
				r.answers(sdk.CodeNoLease, renewSaved)
				r.answers(sdk.OK, get("/lock"))
				time.Sleep(4 * time.Second)
				r.answers(sdk.CodeNoNode, get("/lock"))
				r.answers(sdk.OK, grantSaved, attachSaved, renewSaved)
			})
		})
	}
}

func TestEachRestoreDecidesAboutTheLeasesThatAreValid(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := restoreLeases(t, backupWithLease(t, feature.Newest), MarkRestoredWithLeases)
		r.answers(sdk.OK, renewSaved, attachSaved)
		r = restoreLeases(t, r.backup(), MarkRestored)
		r.answers(sdk.CodeNoLease, renewSaved)
		r = restoreLeases(t, r.backup(), MarkRestoredWithLeases)
		r.answers(sdk.CodeNoLease, renewSaved)

		r.answers(sdk.OK, onLease(sdk.OpRevokeLease, savedLease), grantSaved, attachSaved, renewSaved)
		restoreLeases(t, r.backup(), MarkRestored).answers(sdk.CodeNoLease, renewSaved)
	})
}

func TestBackupOfAFolderThatNeverRanDoesNotPassOnKeptLeases(t *testing.T) {
	simulate(t, func(t *testing.T) {
		folder, err := MarkRestoredWithLeases(backupWithLease(t, feature.Newest))
		if err != nil || folder.Name == "" {
			t.Fatalf("a member with another choice could join the backup %q: %v", folder.Name, err)
		}
		restoreLeases(t, folder, MarkRestored).answers(sdk.CodeNoLease, renewSaved)
	})
}
