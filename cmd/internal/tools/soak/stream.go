package soak

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// errServerGone means that the NATS server has closed the connection, as it does when it joins the NATS cluster.
var errServerGone = errors.New("the NATS server has closed the connection")

// streamCheck reads the whole stream after a run, and compares it with the changes of the events node.
type streamCheck struct {
	events  *events
	changes int64 // that the node has had
}

// run returns where the stream does not have every change once and in order, or "". The NATS servers may still form their
// cluster or elect leaders. So run begins again if a server does not answer, but never after a difference.
func (c *streamCheck) run(ctx context.Context) (difference string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if difference, err = c.attempt(ctx); err == nil {
			return difference, nil
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return "", fmt.Errorf("stream of the changes: %w", err)
		}
	}
}

// attempt reads the stream over one connection. It does not reconnect, because standalone servers number their messages
// differently.
func (c *streamCheck) attempt(ctx context.Context) (difference string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	conn, stream, err := c.events.open(ctx, nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { cancel(errServerGone) }))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	request, done := context.WithTimeout(ctx, callTime) // no server answers a request that was sent during an election
	defer done()
	consumer, err := stream.OrderedConsumer(request, jetstream.OrderedConsumerConfig{FilterSubjects: eventsSubjects})
	if err != nil {
		return "", fmt.Errorf("consumer: %w", err)
	}
	messages, err := consumer.Messages(jetstream.PullExpiry(2*time.Second), jetstream.PullHeartbeat(time.Second))
	if err != nil {
		return "", fmt.Errorf("consumer: %w", err)
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	has := ordered{}
	if c.events.loaded && stream.CachedInfo().State.FirstSeq > max(stream.CachedInfo().Config.FirstSeq, 1) { // the load has filled the stream, which has dropped the oldest changes
		has.next = -1
	}
	difference, err = c.read(messages, &has)
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) && err != nil {
		return fmt.Sprintf("the stream ends with change %d of %d", has.next, c.changes), nil
	}
	return difference, err
}

// read reads until the stream ends with the last change. A publisher may be late: it then lacks the last changes, or the
// gap that takes back those from before a restore.
func (c *streamCheck) read(messages jetstream.MessagesContext, has *ordered) (difference string, err error) {
	for pending := uint64(1); pending > 0 || has.next != c.changes; {
		want := has.next
		msg, err := messages.Next()
		if err != nil {
			return "", err
		}
		about, err := msg.Metadata()
		if err != nil {
			return "", err
		}
		pending = about.NumPending
		if err := has.see(msg.Headers()); err != nil || has.missed+has.repeats > 0 {
			return fmt.Sprintf("the stream has change %s where change %d of %d must be", msg.Headers().Get("Grove-Version"), want, c.changes), nil
		}
	}
	return "", nil
}
