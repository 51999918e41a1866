//go:build upgrade

package upgrade

import (
	"context"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

// stoppedWorker has the durable consumer "worker" for the new children of one node, and reads nothing.
type stoppedWorker struct {
	Subject string // for the creation of that node
	User    string // the account of the stream; empty for the shared stream
	Batch   int    // the number of children that the check adds after each step
	Orders  int    // the number of children
	Unread  uint64 // at the last count
	First   uint64 // the sequence number of the stream's first message at that time
}

// checkFullStreams checks streams that have reached or exceeded the limit of subjects. Stopped workers must keep all their
// unread messages, also when more arrive.
func checkFullStreams(s *server, workers []*stoppedWorker) {
	check := func(step string) {
		for _, w := range workers {
			first, unread := w.First, w.Unread+uint64(w.Batch)
			w.addOrders(s, w.Batch)
			w.count(s)
			if w.First != first || w.Unread != unread {
				s.t.Errorf("%s after %s: %d unread messages in a stream from %d, want %d from %d", w.Subject, step, w.Unread, w.First, unread, first)
			}
		}
	}
	check("the upgrade")
	s.command(s.version, "member", "upgrade")
	check("the confirmation")
	s.restart(s.version)
	check("a restart")
}

func (w *stoppedWorker) login() []nats.Option {
	if w.User == "" {
		return nil
	}
	return []nats.Option{nats.UserInfo(w.User, passwordOf(w.User))}
}

// lastOrder returns the name of the last child. Long names reach the limit with few messages, and compress well.
func (w *stoppedWorker) lastOrder() string { return fmt.Sprint(strings.Repeat("x", 1900), w.Orders) }

// addOrders creates children, and waits until the stream has the last child.
func (w *stoppedWorker) addOrders(s *server, count int) {
	t, k := s.t, s.dial()
	defer k.Close()
	parent := strings.ReplaceAll(strings.TrimPrefix(w.Subject, "grove.created"), ".", "/")
	for end := w.Orders + count; w.Orders < end; {
		ops := make([]sdk.Op, min(50, end-w.Orders))
		for i := range ops {
			w.Orders++
			ops[i] = put(parent+"/"+w.lastOrder(), "new", 0)
		}
		must(t, answered(t, func() error { return errorOf(k.Multi(t.Context(), ops...)) }))
	}
	s.askNATS("has the last order", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.GetLastMsgForSubject(ctx, w.Subject+"."+w.lastOrder()))
	}, w.login()...)
}

// count updates Unread and First.
func (w *stoppedWorker) count(s *server) {
	s.askNATS("counts the unread messages", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		consumer, err := stream.Consumer(ctx, "worker")
		if err == nil {
			w.Unread, w.First = consumer.CachedInfo().NumPending, stream.CachedInfo().State.FirstSeq
		}
		return err
	}, w.login()...)
}
