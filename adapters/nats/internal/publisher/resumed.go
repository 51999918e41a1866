package publisher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A reader such as an ordered consumer resumes by creating a consumer that starts after its last sequence number. NATS
// accepts any number, also one of a stream that is gone. So the publisher collects these consumers, and checks their starts.

const (
	resumedAge   = 2 * time.Minute // an earlier publisher has checked an older consumer
	listInterval = 5 * time.Second // between two lists of the consumers of an external stream
)

// resumed collects the new consumers that start at a sequence number. It outlives an attempt.
type resumed struct {
	inboxes pullInboxes

	mu        sync.Mutex                         // guards the fields below
	unchecked map[string]*jetstream.ConsumerInfo // by name
	seen      map[string]time.Time               // when each recent one was created
	early     map[uint64]earlyStart              // by recent start; a reader can try one again when the stream has passed it
	requests  []gapRequest                       // of the goroutines that purge (purge.go)
	interrupt context.CancelFunc                 // ends the follower's wait for changes; may be nil
}

// watch collects consumers in a goroutine until stop is called.
func (r *resumed) watch(ctx context.Context, t Target) (stop func(), err error) {
	if t.Shared {
		return r.poll(ctx, t.Stream), nil
	}
	stream, first := t.Stream.CachedInfo().Config.Name, t.Stream.CachedInfo().Config.FirstSeq
	prefix := server.JSAdvisoryConsumerCreatedPre + "." + stream + "."
	created, err := t.Conn.SubscribeSync(prefix + "*")
	if err != nil {
		return nil, fmt.Errorf("subscribe to new consumers: %w", err)
	}
	requests, err := t.Conn.Subscribe(jetstream.DefaultAPIPrefix+"CONSUMER.CREATE."+stream+".>", func(m *nats.Msg) { r.addRequested(m.Data, first) })
	if err != nil {
		return nil, errors.Join(fmt.Errorf("subscribe to requests for consumers: %w", err), created.Unsubscribe())
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		listConsumers(ctx, t.Stream, r.add)
		for ctx.Err() == nil && created.IsValid() {
			advisory, err := created.NextMsgWithContext(ctx)
			if err == nil {
				err = r.addNamed(ctx, t, stream, strings.TrimPrefix(advisory.Subject, prefix))
			}
			if err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) {
				listConsumers(ctx, t.Stream, r.add)
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
		r.inboxes.stop()
		_, _ = created.Unsubscribe(), requests.Unsubscribe() // they fail only if the connection is closed
	}, nil
}

// poll collects the consumers that start before an external stream, in a goroutine until stop is called. Grove's user needs
// no right to hear advisories there.
func (r *resumed) poll(ctx context.Context, stream jetstream.Stream) (stop func()) {
	first := stream.CachedInfo().Config.FirstSeq
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		for again := first > 1; again; again = sleep.For(ctx, listInterval) {
			listConsumers(ctx, stream, func(c *jetstream.ConsumerInfo) {
				if c.Config.OptStartSeq < first {
					r.add(c)
				}
			})
		}
	})
	return func() { cancel(); polling.Wait() }
}

// addRequested notes the ordered consumer of a request if it starts before the number first. Its reader can fetch from it
// and delete it before addNamed has an answer.
func (r *resumed) addRequested(body []byte, first uint64) {
	var request struct{ Config jetstream.ConsumerConfig }
	err := json.Unmarshal(body, &request)
	c := request.Config
	named := c.Name != "" && len(c.Name) <= server.JSMaxNameLen && !strings.ContainsFunc(c.Name, func(r rune) bool { return r <= ' ' })
	if err == nil && named && isOrdered(c) && c.OptStartSeq < first {
		r.add(&jetstream.ConsumerInfo{Name: c.Name, Config: c, Created: time.Now()})
	}
}

// listConsumers asks for all consumers until NATS lists them, which it does not do during an election.
func listConsumers(ctx context.Context, stream jetstream.Stream, add func(*jetstream.ConsumerInfo)) {
	for {
		asking, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		consumers := stream.ListConsumers(asking)
		for c := range consumers.Info() {
			add(c)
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
	own := c.Config.Description == scanDescription || c.Config.Description == rewindDescription
	if c.Config.OptStartSeq <= 1 || own || time.Since(c.Created) > resumedAge || r.seen[c.Name].Equal(c.Created) {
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

func (r *resumed) earlyStart(start uint64) (_ earlyStart, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.early[start], time.Since(r.early[start].at) <= resumedAge
}

func (r *resumed) noteEarlyStart(start uint64, early earlyStart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.early == nil {
		r.early = map[uint64]earlyStart{}
	}
	maps.DeleteFunc(r.early, func(_ uint64, e earlyStart) bool { return time.Since(e.at) > resumedAge })
	r.early[start] = early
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
	if len(r.unchecked)+len(r.requests) > 0 {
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
