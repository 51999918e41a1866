package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

const testDir = "/grove/frontends/nats/test"

var quiet = slog.New(slog.DiscardHandler)

// asMember is a host that reports to be one of several members. Its sessions are those of the embedded host.
type asMember struct {
	sdk.Host
	self string
	ids  []string
}

func (m asMember) Status(context.Context) (sdk.Status, error) {
	status := sdk.Status{NodeID: m.self, Serving: true}
	for _, id := range m.ids {
		status.Members = append(status.Members, sdk.Member{ID: id})
	}
	return status, nil
}

// openTree opens a Grove server, and waits until it serves.
func openTree(t *testing.T) sdk.Host {
	t.Helper()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node, err := core.Open(core.Config{ID: "tree", Dir: t.TempDir(), PeerListener: peer, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	until(t, "the server serves", func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving
	})
	return node
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited too long: %s", what)
		}
	}
}

func newRelay(t *testing.T) *relay.Relay {
	t.Helper()
	r, err := relay.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// A server with a stream stays alone until the others can join it, and tells them of its stream before that.
func TestServerWithAStreamWaitsForOthers(t *testing.T) {
	tree, ids, now := openTree(t), []string{"n1", "n2", "n3"}, time.Now()
	var level atomic.Int32
	newFormation := func(self string, ids ...string) *formation {
		r := newRelay(t)
		r.Start(func(context.Context, string) (net.Conn, error) { return nil, errors.New("it has no routes") }, func() error {
			if level.Load() < 2 {
				return errors.New("the cluster has feature level 1")
			}
			return nil
		})
		m := NewMember(Config{Host: asMember{tree, self, ids}, Relay: r.Setting(), Form: true, TreeDir: testDir, Log: quiet})
		f := &formation{Member: m, ready: readiness{registry: m.registry}}
		t.Cleanup(func() { f.ready.withdraw(t.Context()) })
		return f
	}
	expect := func(what string, f *formation, after time.Duration, want bool) {
		t.Helper()
		until(t, what, func() bool {
			join, err := f.step(t.Context(), now.Add(after))
			if join && !want {
				t.Fatalf("%s: it joins", what)
			}
			return join == want && (err == nil) == (level.Load() == 2 || len(f.config.Host.(asMember).ids) == 1)
		})
	}
	expect("as the only member", newFormation("n1", "n1"), 0, false)
	n1, n2, n3 := newFormation("n1", ids...), newFormation("n2", ids...), newFormation("n3", ids...)
	expect("with a member of release 0.1.0", n1, 0, false)
	level.Store(2)
	expect("before the others are ready", n1, 0, false)
	expect("the second with a stream", n2, 0, false)
	expect("two streams", n1, 0, false)
	expect("two streams, much later", n1, time.Hour, false)
	expect("the third", n3, 0, true)
	expect("all three", n1, time.Hour, true)
}

// withoutSessions is a host that has lost its leader.
type withoutSessions struct{ sdk.Host }

func (withoutSessions) Open(context.Context, sdk.Login) (sdk.Session, error) {
	return nil, sdk.CodeConnectionLoss
}

// Settings that forbid a standalone server make it join at once, but not before the others can learn of its stream.
func TestServerJoinsOnlyAfterItsClaim(t *testing.T) {
	joins := func(tree sdk.Host) bool {
		m := NewMember(Config{Host: asMember{tree, "n1", []string{"n1", "n2", "n3"}}, TreeDir: testDir, Log: quiet})
		join, _ := (&formation{Member: m}).step(t.Context(), time.Now())
		return join
	}
	tree := openTree(t)
	if joins(withoutSessions{tree}) {
		t.Error("it joins without a claim")
	}
	until(t, "it joins", func() bool { return joins(tree) })
}
