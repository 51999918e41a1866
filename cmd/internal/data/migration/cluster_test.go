package migration

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// said is a log that can be read while it is written.
type said struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *said) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *said) has(what string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), what)
}

// await waits until a condition holds.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatal("in vain: ", what)
		}
	}
}

// restored starts the members of a new cluster, each from a source of its own.
func restored(t *testing.T, sources ...string) (nodes []*core.Node, logs []*said) {
	t.Helper()
	var members []cluster.Member
	var peers []net.Listener
	for i := range sources {
		l := simtest.Listen(t)
		peers = append(peers, l)
		members = append(members, cluster.Member{ID: "n" + string(rune('1'+i)), Addr: l.Addr().String()})
	}
	for i, source := range sources {
		dir, log := t.TempDir(), new(said)
		if _, err := Restore(Source{Data: source}, dir, members[i].ID, members, nil); err != nil {
			t.Fatal(err)
		}
		n, err := core.Open(core.Config{
			ID: members[i].ID, Dir: dir, Members: members, PeerListener: peers[i], Logger: slog.New(slog.NewTextHandler(log, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := n.Close(); err != nil {
				t.Error(err)
			}
		})
		nodes, logs = append(nodes, n), append(logs, log)
	}
	return nodes, logs
}

// resume takes up the session of the ZooKeeper server on a node.
func resume(n *core.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	password := sdk.DerivedPassword(owner)
	s, err := n.Open(ctx, sdk.Login{SessionID: owner, Password: password[:], Timeout: time.Minute})
	if err != nil {
		return err
	}
	return s.Close()
}

// TestRestoredCluster starts three members from copies of the files of one server.
func TestRestoredCluster(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		source := t.TempDir()
		snapshotAt(t, source, 5, []zkdata.Session{{ID: owner, Timeout: 60000}}, zkdata.Node{Path: "/"}, zkdata.Node{Path: "/a"})
		nodes, _ := restored(t, source, source, source)
		for _, n := range nodes {
			await(t, "a client has its session", func() bool { return resume(n) == nil })
		}
	})
}

// TestRestoredStranger starts a member from other files than the others. They form a cluster without it, and it says why.
func TestRestoredStranger(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		source, other := t.TempDir(), t.TempDir()
		sessions := []zkdata.Session{{ID: owner, Timeout: 60000}}
		snapshotAt(t, source, 5, sessions, zkdata.Node{Path: "/"}, zkdata.Node{Path: "/a"})
		snapshotAt(t, other, 5, sessions, zkdata.Node{Path: "/"})
		nodes, logs := restored(t, source, source, other)
		for _, n := range nodes[:2] {
			await(t, "a client has its session", func() bool { return resume(n) == nil })
		}
		await(t, "the stranger says why it is alone", func() bool { return logs[2].has("was restored from another backup") })
		if err := resume(nodes[2]); err == nil {
			t.Error("a member with other data serves clients")
		}
	})
}
