package core

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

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
				if level.Has(feature.Keys) {
					keys := &sdk.KeyTxn{Else: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: "k"}, Lease: savedLease}}}
					r.answers(sdk.CodeNoLease, sdk.Op{Kind: sdk.OpKeys, Path: "/keys", Keys: keys})
				}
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
