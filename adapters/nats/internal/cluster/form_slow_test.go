//go:build slow

package cluster

import (
	"context"
	"errors"
	"net"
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
	newFormation := func(self string, ids ...string) *formation {
		r := newRelay(t)
		r.Start(func(context.Context, string) (net.Conn, error) { return nil, errors.New("it has no routes") })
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
			return join == want && err == nil
		})
	}
	expect("as the only member", newFormation("n1", "n1"), 0, false)
	n1, n2, n3 := newFormation("n1", ids...), newFormation("n2", ids...), newFormation("n3", ids...)
	expect("before the others are ready", n1, 0, false)
	expect("the second with a stream", n2, 0, false)
	expect("two streams", n1, 0, false)
	expect("two streams, much later", n1, time.Hour, false)
	expect("the third", n3, 0, true)
	expect("all three", n1, time.Hour, true)
}
