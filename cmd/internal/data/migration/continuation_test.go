package migration

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core/state/txn"
)

// The cluster has elected a leader after its backup, and has given the lock to another client.
func TestAnOutdatedExportRaisesTokensAndResumesNoSession(t *testing.T) {
	source, node, target := t.TempDir(), t.TempDir(), t.TempDir()
	snapshotAt(t, source, 5, []zkdata.Session{{ID: owner, Timeout: 9000}},
		zkdata.Node{Path: "/"}, zkdata.Node{Path: "/lock", Stat: zkdata.Stat{Owner: owner}})
	if _, err := Restore(Source{Data: source}, node, "n1", alone, nil); err != nil {
		t.Fatal(err)
	}
	election := time.Now().Add(time.Hour)
	token := election.UnixMilli()<<10 + 1
	if _, err := ExportOutdated(node, target, backupkey.Keys{}, election.Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	state, taken, err := read(Source{Data: target})
	if err != nil {
		t.Fatal(err)
	}
	if taken.Zxid <= token {
		t.Errorf("ZooKeeper continues at %#x, and a client has the token %#x", taken.Zxid, token)
	}
	sessions, _ := state.Sessions()
	if len(sessions) != 1 || sessions[0].ID == owner || sessions[0].Timeout != 9000 {
		t.Fatalf("the sessions are %+v, want one with a new ID", sessions)
	}
	owners := make(map[string]int64)
	err = state.Export(func(n *txn.ForeignNode) error { owners[n.Path] = n.Stat.EphemeralOwner; return nil })
	if err != nil || owners["/lock"] != sessions[0].ID || owners["/"] != 0 {
		t.Errorf("the owners are %v, want %d for the lock alone: %v", owners, sessions[0].ID, err)
	}
}
