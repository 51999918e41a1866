//go:build upgrade

package upgrade

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/history"
)

// upgradeInSteps replaces the program, confirms the upgrade and restarts the server. It calls check after each step.
func upgradeInSteps(s *server, today *version, check func(step string)) {
	s.restart(today)
	check("the upgrade")
	s.command(today, "member", "upgrade")
	check("the confirmation")
	s.restart(today)
	check("a restart")
}

// The release fills the shared stream and the stream of an account with more subjects than the memory limit allows now.
// Stopped workers must keep all their unread messages, also when more arrive.
func TestLevel5FullStreams(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--memory.limit=256MiB")
	s.start(release)
	s.awaitReleaseLevel()
	admin := s.dial(super)
	addAccount(t, admin, "team")
	manage(t, admin, access.Request{Do: access.SetStream, Name: "team", Paths: []string{"/orders/team"}})
	workers := []*stoppedWorker{
		{subject: "grove.created.orders.team", login: []nats.Option{nats.UserInfo("team", passwordOf("team"))}},
		{subject: "grove.created.orders.shared"},
	}
	workers[0].addOrders(s, 60_000)
	workers[1].addOrders(s, 160_000)
	s.restart(release) // release 0.6.0 has finished its own drops after the next order
	for _, w := range workers {
		w.addOrders(s, 1)
	}
	upgradeInSteps(s, today, func(step string) {
		for _, w := range workers {
			first, unread := w.first, w.unread+1000
			w.addOrders(s, 1000)
			if w.first != first || w.unread != unread {
				t.Errorf("%s after %s: %d unread messages in a stream from %d, want %d from %d", w.subject, step, w.unread, w.first, unread, first)
			}
		}
	})
}

// stoppedWorker has a durable consumer for the new children of one node, and reads nothing.
type stoppedWorker struct {
	subject string // for the creation of that node
	login   []nats.Option
	orders  int    // the number of children
	unread  uint64 // after the last call of addOrders
	first   uint64 // the sequence number of the stream's first message at that time
}

// addOrders creates children, and waits until the stream has the last child.
func (w *stoppedWorker) addOrders(s *server, count int) {
	config := jetstream.ConsumerConfig{Durable: "worker", FilterSubject: w.subject + ".*"}
	s.askNATS("has the consumer", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.CreateOrUpdateConsumer(ctx, config))
	}, w.login...)
	t, k := s.t, s.dial()
	defer k.Close()
	parent := strings.ReplaceAll(strings.TrimPrefix(w.subject, "grove.created"), ".", "/")
	for end := w.orders + count; w.orders < end; {
		ops := make([]sdk.Op, min(500, end-w.orders))
		for i := range ops {
			w.orders++
			ops[i] = put(fmt.Sprint(parent, "/", w.orders), "new", 0)
		}
		must(t, answered(t, func() error { return errorOf(k.Multi(t.Context(), ops...)) }))
	}
	s.askNATS("has the last order", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.GetLastMsgForSubject(ctx, fmt.Sprint(w.subject, ".", w.orders)))
	}, w.login...)
	s.askNATS("counts the unread messages", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		consumer, err := stream.Consumer(ctx, config.Durable)
		if err == nil {
			w.unread, w.first = consumer.CachedInfo().NumPending, stream.CachedInfo().State.FirstSeq
		}
		return err
	}, w.login...)
}

// The release fills three policies of a space, which below level 6 may each keep as much as the space's quota, and a policy
// outside the spaces. No step of the upgrade may delete a change, and a write may only replace the oldest changes.
func TestLevel5FullHistories(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	s.awaitReleaseLevel()
	admin := s.dial(super)
	manage(t, admin, access.Request{Do: access.AddSpace, Name: "shop", Path: "/shop", MaxBytes: new(int64(64 << 10))}, sdk.CodeNodeExists)
	const writes = 80
	paths, value := []string{"/shop/a", "/shop/b", "/shop/c", "/outside"}, strings.Repeat("x", 1000)
	for _, path := range paths {
		s.command(release, "history", "on", path, "--keep", "100", "--entries", "60")
	}
	for range writes {
		for _, path := range paths {
			must(t, do(t, admin, put(path, value, 0)))
		}
	}
	count := func() (total int) {
		catchUp(t, admin)
		for _, path := range paths {
			changes, err := history.Changes(t.Context(), admin, path)
			must(t, err)
			total += len(changes)
		}
		return total
	}
	kept := count()
	if kept <= writes || kept >= 60*len(paths) {
		t.Fatalf("the release keeps %d changes, so the quota does not limit the history", kept)
	}
	upgradeInSteps(s, today, func(step string) {
		before := count()
		must(t, do(t, admin, put("/shop/a", value, 0)))
		after := count()
		if before != kept || after < kept-1 { // the new change can be a few bytes longer than the oldest
			t.Errorf("the history had %d changes, has %d after %s, and %d after a write", kept, before, step, after)
		}
		kept = after
	})
}
