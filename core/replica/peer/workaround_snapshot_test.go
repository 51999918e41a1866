package peer

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// startThree starts three servers that delete every entry that is in a snapshot.
func startThree(t *testing.T) (leader *server, followers []*server) {
	t.Helper()
	n := newNetwork(t)
	var all []*server
	for _, id := range []string{"n1", "n2", "n3"} {
		s := newServer(t, id, members("n1", "n2", "n3"))
		s.start(t, n, func(c *raft.Config, _ *Transport) { c.TrailingLogs = 0 })
		all = append(all, s)
	}
	return leaderOf(t, all...)
}

// A follower gets the entries "b" and "c", and its replies are lost. The leader writes a snapshot that ends with "b", and
// deletes the entries up to there. It has no "b" to send when the network works again, so raft wants to send the snapshot.
// The follower does not get it, and keeps the entry "c", which it has acknowledged.
func TestFollowerWhoseRepliesWereLostGetsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, followers := startThree(t)
		follower := followers[0]
		leader.apply(t, "a")
		settle()
		leader.network.CutOneWay(follower.id, leader.id)
		leader.apply(t, "b")
		leader.snapshotTime = time.Minute
		written := leader.raft.Snapshot()
		settle()
		leader.apply(t, "c")
		if err := written.Error(); err != nil {
			t.Fatal(err)
		}
		had := follower.lastIndex()
		if first, _ := leader.store.FirstIndex(); had != leader.lastIndex() || first != had {
			t.Fatalf("the leader has the entries %d to %d, the follower those up to %d, want one on the leader, and all on the follower",
				first, leader.lastIndex(), had)
		}
		leader.network.Break(follower.id, leader.id)
		leader.network.Heal()
		for range 100 { // raft makes pauses of up to some seconds after errors
			if wait(100 * time.Millisecond); follower.lastIndex() != had || follower.restored > 0 {
				t.Fatalf("the follower has %d entries and restored %d snapshots, want %d and none", follower.lastIndex(), follower.restored, had)
			}
		}
		leader.apply(t, "d")
		wait(time.Second)
		if got, want := follower.texts(), []string{"a", "b", "c", "d"}; !slices.Equal(got, want) {
			t.Errorf("the follower has applied %q, want %q", got, want)
		}
	})
}

// installSnapshot has a server send its newest snapshot to another one, as if the last entry in it were of this term.
func installSnapshot(t *testing.T, from, to *server, lastTerm uint64) (raft.InstallSnapshotResponse, error) {
	t.Helper()
	list, err := from.snapshots.List()
	if err != nil || len(list) == 0 {
		t.Fatalf("snapshots %v, %v, want one", list, err)
	}
	meta, data, err := from.snapshots.Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	lead := from.transport.appendHeader(from.raft.CurrentTerm())
	req := raft.InstallSnapshotRequest{
		RPCHeader: lead.RPCHeader, Term: lead.Term, SnapshotVersion: meta.Version,
		LastLogIndex: meta.Index, LastLogTerm: lastTerm, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}
	var resp raft.InstallSnapshotResponse
	err = from.transport.InstallSnapshot(raft.ServerID(to.id), raft.ServerAddress(simnet.Addr(to.id)), &req, &resp, data)
	return resp, err
}

// The log of a follower of an earlier release is longer than the snapshot, but has an entry of another term where the
// snapshot ends. The follower does not get the snapshot: it would lose its whole log.
func TestFollowerWithALongerLogGetsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, followers := startThree(t)
		leader.apply(t, "a")
		if err := leader.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		leader.apply(t, "b")
		wait(time.Second)
		had := followers[0].lastIndex()
		followers[0].transport.local.Store(nil) // an earlier release passes every message to raft
		resp, err := installSnapshot(t, leader, followers[0], leader.raft.CurrentTerm()+1)
		if err == nil || !strings.Contains(err.Error(), "more than the snapshot") {
			t.Errorf("response %+v, %v, want an error that compares the log with the snapshot", resp, err)
		}
		settle()
		if got := followers[0].lastIndex(); got != had || followers[0].restored > 0 {
			t.Errorf("the follower has %d entries and restored %d snapshots, want %d and none", got, followers[0].restored, had)
		}
	})
}

// A follower was down while the leader took a snapshot and deleted its entries. It gets the snapshot, and the entry that
// follows.
func TestFollowerThatIsBehindGetsTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, followers := startThree(t)
		leader.apply(t, "a")
		wait(time.Second)
		away := followers[0]
		away.stop(t)
		leader.apply(t, "b")
		if err := leader.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		leader.apply(t, "c")
		away.start(t, away.network, nil)
		wait(time.Minute)
		if got, want := away.texts(), []string{"a", "b", "c"}; !slices.Equal(got, want) || away.restored != 1 {
			t.Errorf("the follower has applied %q and restored %d snapshots, want %q and one", got, away.restored, want)
		}
	})
}
