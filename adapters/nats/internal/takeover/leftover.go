package takeover

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	leftoverInterval = 10 * time.Second // between two looks; an old process asks for messages at least twice meanwhile
	returnTime       = 30 * time.Second // within which an old process that runs sends its next request
	handlerTime      = 10 * time.Minute // after which the process that holds a message counts as gone
)

// watchForLeftover starts to look for a consumer with the name of a subscription. It looks for at least some time.
func (t *Takeover) watchForLeftover(name string, atLeast time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watched[name] || t.life.Err() != nil {
		return
	}
	t.watched[name] = true
	t.running.Go(func() {
		t.removeLeftover(name, time.Now().Add(atLeast))
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.watched, name)
	})
}

// removeLeftover deletes that consumer once no process uses it. It returns when there is none after a time.
func (t *Takeover) removeLeftover(name string, until time.Time) {
	var l leftover
	for {
		err := t.checkLeftover(name, &l)
		if errors.Is(err, errNoConsumer) && !time.Now().Before(until) || !sleep.For(t.life, leftoverInterval) {
			return
		}
	}
}

// leftover holds what the earlier looks at a consumer have found.
type leftover struct {
	state *jetstream.ConsumerInfo // nil before the first
	since time.Time               // no process has used it after this
}

// checkLeftover looks at the consumer once. It returns errNoConsumer if there is nothing to delete any more.
func (t *Takeover) checkLeftover(name string, l *leftover) error {
	ctx, cancel := context.WithTimeout(t.life, jsapi.RequestTimeout)
	defer cancel()
	source, err := t.config.Locate(ctx, name)
	if err != nil {
		return err
	}
	c := consumer{source, t.config.Stream, name}
	now, err := c.info(ctx)
	if err != nil {
		return err
	}
	if !isOfLibrary(now) {
		return errNoConsumer
	}
	if l.state == nil || !isUnused(l.state, now) {
		*l = leftover{now, time.Now()}
		return nil
	}
	if now.NumAckPending > 0 && time.Since(l.since) < handlerTime {
		return nil
	}
	if err := t.checkReplaced(ctx, source, now); err != nil {
		return err
	}
	if err := c.delete(ctx); err != nil {
		return err
	}
	t.config.Log.Info("an unused JetStream consumer is deleted, because a subscription has replaced it", "name", name)
	return errNoConsumer
}

// checkReplaced returns errNoConsumer unless a consumer is the subscriber's, and its subscription still exists.
func (t *Takeover) checkReplaced(ctx context.Context, source Source, info *jetstream.ConsumerInfo) error {
	by, err := t.config.Subscriber(ctx)
	if err != nil {
		return err
	}
	replaced, err := t.exists(ctx, by, info.Name)
	if replaced && source.Owns != nil {
		replaced, err = source.Owns(ctx, info)
	}
	if err == nil && !replaced {
		return errNoConsumer
	}
	return err
}
