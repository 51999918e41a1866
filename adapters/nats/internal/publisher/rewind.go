package publisher

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A reader that comes from a newer stream starts far beyond the end, and NATS moves no consumer below its start. An ordered
// consumer tries that number again after every error of JetStream. So the publisher steps in:
//
//   - It replaces a push consumer with one that starts at a gap.
//   - A pull request does not outlive its consumer. So it deletes a pull consumer, and answers the request of the reader's
//     next one with a plain message. That has no sequence number, so nats.go returns an error to the program.

const refusal = "this consumer starts far beyond the end of the stream: start again without its sequence number"

const (
	listenTime = time.Minute // for which the publisher hears pull requests
	maxInboxes = 10_000
)

// pullInboxes remembers the inbox of each consumer's first pull request, for listenTime after a call of listen.
type pullInboxes struct {
	mu     sync.Mutex        // guards the fields below
	byName map[string]string // nil unless it listens
	end    func()            // ends the subscription and its timer
}

// listen subscribes to the pull requests of a stream, unless it has done so. It calls heard after each.
func (p *pullInboxes) listen(t Target, heard func(consumer string)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName != nil {
		return nil
	}
	prefix := jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + t.Stream.CachedInfo().Config.Name + "."
	requests, err := t.Conn.Subscribe(prefix+"*", func(request *nats.Msg) {
		consumer := strings.TrimPrefix(request.Subject, prefix)
		p.note(consumer, request.Reply)
		heard(consumer)
	})
	if err != nil {
		return err
	}
	timer := time.AfterFunc(listenTime, p.stop)
	p.byName = map[string]string{}
	p.end = func() { timer.Stop(); _ = requests.Unsubscribe() } // it fails only if the connection is closed
	return nil
}

func (p *pullInboxes) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName != nil {
		p.end()
	}
	p.byName, p.end = nil, nil
}

func (p *pullInboxes) note(consumer, inbox string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.byName[consumer]
	if !known && p.byName != nil && len(p.byName) < maxInboxes {
		p.byName[consumer] = inbox
	}
}

// take returns the inbox of a consumer once, and otherwise "".
func (p *pullInboxes) take(consumer string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	inbox := p.byName[consumer]
	if inbox != "" {
		p.byName[consumer] = ""
	}
	return inbox
}

// isUnreachable reports whether a consumer starts too far beyond the end for padding.
func (f *follower) isUnreachable(c *jetstream.ConsumerInfo) bool {
	return c.Config.OptStartSeq > f.laggards.last+maxPadding
}

// refusePull answers the pull request of an unreachable ordered consumer, if the publisher has heard one.
func (f *follower) refusePull(c *jetstream.ConsumerInfo) {
	ordered := c.Config.Durable == "" && c.Config.AckPolicy == jetstream.AckNonePolicy
	if !ordered || !f.isUnreachable(c) {
		return
	}
	// The client chooses the subject, and the publisher may use all. So it answers only inboxes, and those of other accounts.
	inbox := f.resumed.inboxes.take(c.Name)
	if strings.HasPrefix(inbox, nats.InboxPrefix) || strings.HasPrefix(inbox, "_R_.") {
		_ = f.laggards.target.Conn.Publish(inbox, []byte(refusal)) // otherwise the reader comes again
	}
}

// rewind brings the reader of an unreachable ephemeral consumer back to the end of the stream, or gives it an error.
// It returns only the errors of publishing, because an ordered consumer comes again after any other.
func (f *follower) rewind(ctx context.Context, c *jetstream.ConsumerInfo) error {
	log := f.Log.With("consumer", c.Name, "start", c.Config.OptStartSeq, "end", f.laggards.last)
	if c.Config.Durable != "" {
		log.Warn("a durable NATS consumer starts far beyond the end of the stream: remove it, and declare it without that number")
		return nil
	}
	t := f.laggards.target
	subject, hearsGaps := message.GapSubjectOf(f.Format.Prefix, jsapi.Filters(c.Config))
	if !hearsGaps || c.Config.DeliverSubject == "" {
		err := errors.Join(f.resumed.inboxes.listen(t, f.resumed.wakeFor), deleteConsumer(ctx, t, c.Name))
		log.Warn("a NATS consumer starts far beyond the end of the stream, and is deleted", "error", err)
		return nil
	}
	if err := f.awaitStored(ctx); err != nil { // only the start of a batch can be quiet
		return err
	}
	start := f.laggards.last + 1
	if err := f.send(f.Format.GapFor([]string{c.Name}, subject, f.position.Zxid), 0); err != nil {
		return err
	}
	err := f.awaitStored(ctx)
	if err != nil {
		return err
	}
	err = replacePushConsumer(ctx, t, c, start)
	if err != nil {
		log.Warn("a NATS consumer starts far beyond the end of the stream, and may not have got its gap", "error", err)
	}
	return nil
}

// replacePushConsumer creates a consumer again with another start.
func replacePushConsumer(ctx context.Context, t Target, c *jetstream.ConsumerInfo, start uint64) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	config := c.Config
	config.Name, config.OptStartSeq = c.Name, start
	err := t.Stream.DeleteConsumer(ctx, c.Name)
	if err == nil {
		_, err = t.Stream.CreatePushConsumer(ctx, config)
	}
	return err
}

// deleteConsumer deletes a consumer, unless it is gone.
func deleteConsumer(ctx context.Context, t Target, name string) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	err := t.Stream.DeleteConsumer(ctx, name)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil
	}
	return err
}
