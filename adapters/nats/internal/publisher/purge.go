package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// nats-server takes the purge of a delivered message for its acknowledgement. Under the policies all and flow_control, that
// also acknowledges the earlier messages. So a consumer with such a policy gets a gap before a purge removes a message that
// it has not acknowledged. The gap follows that message, so the purge cannot acknowledge the gap.

const listAge = 100 * time.Millisecond // up to which a list of the consumers serves another purge

// guardedStream is a stream whose Purge first has the gaps stored. One goroutine uses it.
type guardedStream struct {
	jetstream.Stream
	*purgeGuard
}

// purgeGuard finds the consumers that need a gap.
type purgeGuard struct {
	tell     func(context.Context, []*jetstream.ConsumerInfo) error // stores their gaps
	listed   []*jetstream.ConsumerInfo                              // with one of those policies
	listedAt time.Time
	told     map[string]uint64 // by consumer: its last gap covers the messages up to this number
}

// Purge implements jetstream.Stream. The options must name a subject.
func (s guardedStream) Purge(ctx context.Context, options ...jetstream.StreamPurgeOpt) error {
	var request jetstream.StreamPurgeRequest
	for _, option := range options {
		_ = option(&request) // the purge returns the error
	}
	if err := s.prepare(ctx, s.Stream, request); err != nil {
		return fmt.Errorf("give the consumers a gap: %w", err)
	}
	return s.Stream.Purge(ctx, options...)
}

// prepare stores the gaps for a purge.
func (g *purgeGuard) prepare(ctx context.Context, stream jetstream.Stream, purge jetstream.StreamPurgeRequest) error {
	if err := g.list(ctx, stream); err != nil {
		return err
	}
	var exposed []*jetstream.ConsumerInfo
	for _, c := range g.listed {
		if !slices.ContainsFunc(jsapi.Filters(c.Config), func(filter string) bool { return server.SubjectsCollide(filter, purge.Subject) }) {
			continue
		}
		from := max(c.AckFloor.Stream, g.told[c.Name])
		if c.NumAckPending == 0 {
			from = max(from, c.Delivered.Stream)
		}
		msg, err := stream.GetMsg(ctx, from+1, jetstream.WithGetMsgSubject(purge.Subject))
		if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return err
		}
		if err == nil && (purge.Sequence == 0 || msg.Sequence < purge.Sequence) {
			exposed = append(exposed, c)
		}
	}
	if len(exposed) == 0 {
		return nil
	}
	info, err := jsapi.StreamInfo(ctx, stream)
	if err == nil {
		err = g.tell(ctx, exposed)
	}
	for i := 0; err == nil && i < len(exposed); i++ {
		g.told[exposed[i].Name] = info.State.LastSeq
	}
	return err
}

// list reads the consumers, at most once for a quick series of purges.
func (g *purgeGuard) list(ctx context.Context, stream jetstream.Stream) error {
	if time.Since(g.listedAt) < listAge {
		return nil
	}
	consumers, told := stream.ListConsumers(ctx), g.told
	g.listed, g.told = nil, map[string]uint64{}
	for c := range consumers.Info() {
		if c.Config.AckPolicy != jetstream.AckExplicitPolicy && c.Config.AckPolicy != jetstream.AckNonePolicy {
			g.listed, g.told[c.Name] = append(g.listed, c), told[c.Name]
		}
	}
	if consumers.Err() == nil {
		g.listedAt = time.Now()
	}
	return consumers.Err()
}

// Guard returns a client for a goroutine that purges the stream while RunStream runs. Any goroutine may call it.
func (p *Publisher) Guard(js jetstream.JetStream) jetstream.JetStream {
	return guardedClient{js, &purgeGuard{tell: p.resumed.awaitGaps}}
}

type guardedClient struct {
	jetstream.JetStream
	guard *purgeGuard
}

// Stream implements jetstream.JetStream.
func (c guardedClient) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := c.JetStream.Stream(ctx, name)
	return guardedStream{stream, c.guard}, err
}

// gapRequest asks the follower for the gaps of some consumers.
type gapRequest struct {
	consumers []*jetstream.ConsumerInfo
	stored    chan struct{}
}

// awaitGaps wakes the follower, and waits until it has stored the gaps.
func (r *resumed) awaitGaps(ctx context.Context, consumers []*jetstream.ConsumerInfo) error {
	request := gapRequest{consumers, make(chan struct{})}
	r.mu.Lock()
	r.requests = append(r.requests, request)
	if r.interrupt != nil {
		r.interrupt()
	}
	r.mu.Unlock()
	select {
	case <-request.stored:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// answerGapRequests stores the gaps for which other goroutines wait. Call it between two transactions.
func (f *follower) answerGapRequests(ctx context.Context) error {
	f.resumed.mu.Lock()
	requests := f.resumed.requests
	f.resumed.requests = nil
	f.resumed.mu.Unlock()
	for _, request := range requests {
		if err := f.tellExposed(ctx, request.consumers); err != nil {
			return err
		}
		close(request.stored)
	}
	return nil
}

// tellExposed gives some consumers the gap of a laggard.
func (f *follower) tellExposed(ctx context.Context, consumers []*jetstream.ConsumerInfo) error {
	if f.laggards.consumers == nil {
		f.laggards.consumers = map[string]*reading{}
	}
	for _, c := range consumers {
		f.laggards.consumers[c.Name], f.laggards.found = &reading{filters: jsapi.Filters(c.Config), behind: true}, true
	}
	return f.tellLaggards(ctx)
}
