package peer

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

var secondNode = raft.ServerAddress(simnet.Addr("n2"))

// leaderOfFrozenFollower returns the transport of n1. Its follower n2 refuses one message, and then reads and answers
// nothing.
func leaderOfFrozenFollower(t *testing.T) *Transport {
	n := newNetwork(t)
	leader := NewTransport(n.start(t, "n1", nil, Handlers{}), "n1", simnet.Addr("n1"))
	follower := NewTransport(n.start(t, "n2", nil, Handlers{}), "n2", simnet.Addr("n2"))
	t.Cleanup(func() { _, _ = leader.Close(), follower.Close() })
	go func() {
		rpc := <-follower.Consumer()
		rpc.Respond(new(raft.AppendEntriesResponse), nil)
	}()
	return leader
}

// Raft would wait for 11 minutes until a follower has taken a snapshot of 16 MiB.
func TestLeaderGivesUpASnapshotThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, start := leaderOfFrozenFollower(t), time.Now()
		req := &raft.InstallSnapshotRequest{Term: 1, LastLogIndex: 5, LastLogTerm: 1, Size: 16 << 20}
		err := leader.InstallSnapshot("n2", secondNode, req, new(raft.InstallSnapshotResponse), bytes.NewReader(make([]byte, req.Size)))
		if err == nil || since(start) != time.Minute {
			t.Errorf("the leader gives up after %v with %v", since(start), err)
		}
	})
}

// A large message has got its reply. The time that it could have needed does not count for the next message.
func TestHeartbeatBehindALargeMessageFailsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := leaderOfFrozenFollower(t)
		large := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1, Data: make([]byte, 2<<20)}}}
		if err := leader.AppendEntries("n2", secondNode, large, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		heartbeat, start := leader.appendHeader(1), time.Now()
		if err := leader.AppendEntries("n2", secondNode, &heartbeat, new(raft.AppendEntriesResponse)); err == nil || since(start) != rpcTimeout {
			t.Errorf("the heartbeat ends after %v with %v", since(start), err)
		}
	})
}

// A node asks for a snapshot and reads none of it. The leader gives up, and closes the snapshot's file.
func TestLeaderGivesUpACopyThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, sent := newNetwork(t), make(chan error, 1)
		n.start(t, "n1", nil, Handlers{Snapshot: func(r *SnapshotRequest) {
			sent <- r.Send(new(raft.SnapshotMeta), bytes.NewReader(make([]byte, 4<<20)))
		}})
		start := time.Now()
		if _, _, err := n.start(t, "n2", nil, Handlers{}).SnapshotOf(t.Context(), cluster.Member{Addr: simnet.Addr("n1")}); err != nil {
			t.Fatal(err)
		}
		if err := <-sent; err == nil || since(start) != time.Minute {
			t.Errorf("the leader gives up after %v with %v", since(start), err)
		}
	})
}

// A sender may be idle between two messages for as long as it likes, and pause for 4 s within a message. Each
// prompt repeat gets twice the time.
func TestSenderMayPauseOnlyBetweenMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		follower := NewTransport(n.start(t, "n2", nil, Handlers{}), "n2", simnet.Addr("n2"))
		defer follower.Close()
		for _, attempt := range []struct{ idle, limit time.Duration }{
			{time.Hour, 4 * time.Second}, {time.Second, 8 * time.Second}, {time.Second, 16 * time.Second}, {time.Hour, 4 * time.Second},
		} {
			conn := n.connectAs(t, "n1", "n2", kindRaft)
			wait(attempt.idle)
			mustWrite(t, conn, "\x00") // the first byte of an AppendEntries message
			wantClosed(t, conn, attempt.limit)
		}
	})
}
