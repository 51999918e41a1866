package publisher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// A reader such as an ordered consumer resumes by creating a consumer that starts after its last sequence number. NATS
// accepts any number, also one of a stream that is gone. So the publisher of an embedded stream checks these starts.

const (
	resumedAge  = 2 * time.Minute // an earlier publisher has checked an older consumer
	refillDelay = 5 * time.Second // for which a consumer may be beyond the end, because the stream may be filled again
	maxPadding  = 100_000         // messages that bring a repaired stream up to the start of a consumer
)

// resumed collects the new consumers that start at a sequence number. It outlives an attempt.
type resumed struct {
	inboxes pullInboxes

	mu        sync.Mutex                         // guards the fields below
	unchecked map[string]*jetstream.ConsumerInfo // by name
	seen      map[string]time.Time               // when each recent one was created
	interrupt context.CancelFunc                 // ends the follower's wait for changes; may be nil
}

// watch collects consumers in a goroutine until stop is called.
func (r *resumed) watch(ctx context.Context, t Target) (stop func(), err error) {
	stream := t.Stream.CachedInfo().Config.Name
	prefix := server.JSAdvisoryConsumerCreatedPre + "." + stream + "."
	created, err := t.Conn.SubscribeSync(prefix + "*")
	if err != nil {
		return nil, fmt.Errorf("subscribe to new consumers: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		r.addAll(ctx, t.Stream)
		for ctx.Err() == nil && created.IsValid() {
			advisory, err := created.NextMsgWithContext(ctx)
			if err == nil {
				err = r.addNamed(ctx, t, stream, strings.TrimPrefix(advisory.Subject, prefix))
			}
			if err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) {
				r.addAll(ctx, t.Stream)
			}
		}
	})
	return func() { cancel(); watching.Wait(); r.inboxes.stop(); _ = created.Unsubscribe() }, nil // it fails only if the connection is closed
}

// addAll asks for all consumers until NATS lists them, which it does not do during an election.
func (r *resumed) addAll(ctx context.Context, stream jetstream.Stream) {
	for {
		asking, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		consumers := stream.ListConsumers(asking)
		for c := range consumers.Info() {
			r.add(c)
		}
		cancel()
		if consumers.Err() == nil || !sleep.For(ctx, lookInterval) {
			return
		}
	}
}

func (r *resumed) addNamed(ctx context.Context, t Target, stream, name string) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	c, err := jsapi.ConsumerInfo(ctx, t.Conn, stream, name)
	if err == nil {
		r.add(c)
	}
	return err
}

// add notes a consumer once. A start at 1 only asks for all that there is.
func (r *resumed) add(c *jetstream.ConsumerInfo) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.Config.OptStartSeq <= 1 || c.Config.Description == scanDescription || time.Since(c.Created) > resumedAge || r.seen[c.Name].Equal(c.Created) {
		return
	}
	if r.seen == nil {
		r.seen, r.unchecked = map[string]time.Time{}, map[string]*jetstream.ConsumerInfo{}
	}
	maps.DeleteFunc(r.seen, func(_ string, created time.Time) bool { return time.Since(created) > resumedAge })
	r.seen[c.Name], r.unchecked[c.Name] = c.Created, c
	if r.interrupt != nil {
		r.interrupt()
	}
}

// wakeFor ends the follower's wait if a consumer still needs its check.
func (r *resumed) wakeFor(consumer string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unchecked[consumer] != nil && r.interrupt != nil {
		r.interrupt()
	}
}

func (r *resumed) list() map[string]*jetstream.ConsumerInfo {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.unchecked)
}

func (r *resumed) remove(c *jetstream.ConsumerInfo) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unchecked[c.Name] == c {
		delete(r.unchecked, c.Name)
	}
}

// untilDue returns a context that ends when a consumer needs a check.
func (r *resumed) untilDue(ctx context.Context) (context.Context, context.CancelFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unchecked) > 0 {
		ctx, r.interrupt = context.WithTimeout(ctx, lookInterval)
	} else {
		ctx, r.interrupt = context.WithCancel(ctx)
	}
	return ctx, r.interrupt
}

// nextOrResumed calls next. It returns no transaction when a consumer needs a check.
func (f *follower) nextOrResumed(ctx context.Context, feed sdk.Feed, dst []sdk.Transaction) (int, error) {
	if f.resumed == nil {
		return f.next(ctx, feed, dst)
	}
	waiting, cancel := f.resumed.untilDue(ctx)
	defer cancel()
	n, err := f.next(waiting, feed, dst)
	if errors.Is(err, waiting.Err()) && ctx.Err() == nil {
		return n, nil
	}
	return n, err
}

// checkResumed checks the starts of the new consumers, between two transactions.
func (f *follower) checkResumed(ctx context.Context) error {
	if f.resumed == nil || !f.position.EndsTransaction() {
		return nil
	}
	for _, c := range f.resumed.list() {
		f.refusePull(c) // at once, because the request may expire soon
		if c.Config.OptStartSeq > f.laggards.last+1 && time.Since(c.Created) < refillDelay {
			continue
		}
		if err := f.checkStart(ctx, c); err != nil {
			return err
		}
		f.resumed.remove(c)
	}
	return nil
}

// checkStart gives a consumer a gap if its start may be a number of another stream, or one from before a repair.
func (f *follower) checkStart(ctx context.Context, c *jetstream.ConsumerInfo) error {
	stream, start := f.laggards.target.Stream, c.Config.OptStartSeq
	if f.isUnreachable(c) {
		return f.rewind(ctx, c)
	}
	first := stream.CachedInfo().Config.FirstSeq
	subject, hearsGaps := message.GapSubjectOf(f.Format.Prefix, jsapi.Filters(c.Config))
	if !hearsGaps || start >= first && !f.wasCut() {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil { // only the start of a batch can be quiet
		return err
	}
	if start < first && f.beginsWithGap(ctx, first, subject) {
		return nil
	}
	for f.laggards.last+1 < start {
		padding := f.Format.Padding(f.position.Zxid)
		if err := f.watchLaggards(ctx, padding.Bytes()); err != nil {
			return err
		}
		if err := f.send(padding, 0); err != nil {
			return err
		}
	}
	if err := f.send(f.Format.GapFor([]string{c.Name}, subject, f.position.Zxid), 0); err != nil {
		return err
	}
	return f.awaitStored(ctx)
}

// beginsWithGap reports whether the stream's first message is a gap with this subject for all consumers.
func (f *follower) beginsWithGap(ctx context.Context, first uint64, subject string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	msg, err := f.laggards.target.Stream.GetMsg(ctx, first)
	return err == nil && msg.Subject == subject && !message.NamesConsumers(msg.Header)
}
