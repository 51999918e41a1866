//go:build slow

package cluster

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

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
