package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// A busy process tries to move at each multiple of moveInterval on the clock. All new processes of a pool thus pause
	// together, and what still uses the consumer then is an old process.
	moveInterval     = 30 * time.Second
	idleMoveInterval = time.Second

	quietTime    = 500 * time.Millisecond  // for which no process must use the consumer
	quietTimeout = 1500 * time.Millisecond // for that to happen
	readTimeout  = 500 * time.Millisecond  // for the change log; a longer backlog is served from the stream

	maxForeign = 16 // messages of other programs at the end of the stream
	maxGaps    = 16 // for other consumers; beyond that, the subscriber gets a gap too
)

// isMoveDue reports whether it is time for another attempt to move. Outside a pool, deliver makes the attempt while a
// message is pending.
func (c *call) isMoveDue() bool {
	tried := time.UnixMilli(c.last.Tried)
	idle := c.info.NumPending == 0 && c.info.NumAckPending == 0 && c.info.NumWaiting == 0
	due := tried.Before(time.Now().Truncate(moveInterval)) || idle && time.Since(tried) >= idleMoveInterval
	return due && !c.expectsOldProcess() && (c.request.Pool || c.info.NumAckPending == 0)
}

// expectsOldProcess reports whether an old process may only be pausing, as it does after the failure of a member.
func (c *call) expectsOldProcess() bool { return time.Since(time.UnixMilli(c.last.Seen)) < returnTime }

// move creates the subscription and deletes the consumer, and then returns errNoConsumer. It returns a gap if the stream has
// one that must come first, and nothing if the consumer is still needed. Held has all pending messages, or none.
func (c *call) move(ctx context.Context, held []stored) (page sdk.SubscriptionPage, err error) {
	justTried := time.Since(time.UnixMilli(c.last.Tried)) < idleMoveInterval
	if len(held) > 0 && (justTried || c.expectsOldProcess()) && c.mayAck.Load() {
		return page, nil
	}
	defer func() { c.last.Tried = time.Now().UnixMilli() }()
	quiet, err := c.awaitQuiet(ctx, len(held))
	if err != nil || !quiet {
		return page, err
	}
	before := c.info
	from := before.Delivered.Stream + 1
	if len(held) > 0 {
		from = held[0].sequence
	}
	stream, err := c.consumer.streamInfo(ctx)
	if err != nil || !restore.Complete(stream) || publisher.OwesSnapshot(stream) || consumers.IsRedeclaring(stream) {
		return page, err
	}
	start, known, err := c.startAt(ctx, stream, from)
	if err != nil || !known {
		return page, err
	}
	if complete, err := c.logHas(ctx, start); err != nil || !complete {
		return page, err
	}
	// The change log has all that follows, so the subscriber may read its nodes before it has reached the gap.
	gap, err := c.findGap(ctx, max(from, c.last.GapsTo+1))
	if err != nil || gap != 0 && c.request.Max == 0 {
		return page, err
	}
	if gap != 0 {
		next := receipt{Created: before.Created.UnixNano(), GapsTo: max(gap, stream.State.LastSeq)}
		return sdk.SubscriptionPage{Ack: next.String(), Gap: true}, nil
	}
	if err := c.refresh(ctx); err != nil || !isUnused(before, c.info) || !c.hasFilters() || c.info.Config.Metadata[gapKey] != "" {
		return page, err
	}
	return page, c.create(ctx, start)
}

// isUnused reports whether no process has used a consumer between two states.
func isUnused(before, now *jetstream.ConsumerInfo) bool {
	return before.NumWaiting == 0 && now.NumWaiting == 0 && now.Created.Equal(before.Created) &&
		now.Delivered.Consumer == before.Delivered.Consumer && now.NumAckPending == before.NumAckPending
}

// awaitQuiet reports whether the consumer is unused for quietTime, while only the caller's messages are pending.
func (c *call) awaitQuiet(ctx context.Context, held int) (bool, error) {
	for began, since := time.Now(), time.Now(); time.Since(since) < quietTime; {
		before := c.info
		if since.Sub(began) > quietTimeout-quietTime || !sleep.For(ctx, pollInterval) {
			return false, ctx.Err()
		}
		if err := c.refresh(ctx); err != nil {
			return false, err
		}
		if !isUnused(before, c.info) || c.info.NumAckPending != held {
			since = time.Now()
		}
	}
	return true, nil
}

// startAt returns the position of the first unread message from a sequence number on, or else the end of the stream. The
// state of the stream must be older than the call. The consumer's own count may come from a replica that is behind.
func (c *call) startAt(ctx context.Context, stream *jetstream.StreamInfo, from uint64) (start sdk.Position, known bool, err error) {
	var first *stored
	for _, filter := range c.filters {
		msg, err := c.consumer.find(ctx, from, filter)
		if err != nil {
			return start, false, err
		}
		if msg != nil && (first == nil || msg.sequence < first.sequence) {
			first = msg
		}
	}
	if first == nil || first.sequence > stream.State.LastSeq { // an earlier filter may have missed a message before that one
		return c.endOf(ctx, stream.State)
	}
	at, known := c.consumer.Signer.Verify(first.sequence, first.header)
	if first.header.Get(message.HeaderKind) == "gap" || first.header.Get(message.HeaderSnapshot) != "" {
		return sdk.PositionAfter(at.Zxid), known, nil
	}
	return sdk.Position{Zxid: at.Zxid, Index: at.Index}, known, nil
}

// endOf returns the position after a stream's last message.
func (c *call) endOf(ctx context.Context, state jetstream.StreamState) (end sdk.Position, known bool, err error) {
	for sequence := state.LastSeq; sequence >= max(state.FirstSeq, 1) && state.LastSeq-sequence < maxForeign; sequence-- {
		msg, err := c.consumer.find(ctx, sequence, "")
		if err != nil {
			return end, false, err
		}
		if msg == nil {
			continue
		}
		if at, signed := c.consumer.Signer.Verify(sequence, msg.header); signed && at.EndsTransaction() {
			return sdk.PositionAfter(at.Zxid), true, nil
		} else if signed {
			return sdk.Position{Zxid: at.Zxid, Index: at.Index + 1}, true, nil
		}
	}
	return end, state.FirstSeq > state.LastSeq || state.LastSeq == 0, nil // an empty stream needs the whole change log
}

// findGap returns the sequence number of the first gap for the consumer from a number on, or 0.
func (c *call) findGap(ctx context.Context, from uint64) (sequence uint64, err error) {
	for range maxGaps {
		msg, err := c.consumer.find(ctx, from, c.config.Prefix+".gap")
		if err != nil || msg == nil {
			return 0, err
		}
		if msg.isGapFor(c.request.Name) {
			return msg.sequence, nil
		}
		from = msg.sequence + 1
	}
	return from - 1, nil
}

// logHas reports whether this member can give the subscriber all changes from a position on.
func (c *call) logHas(ctx context.Context, start sdk.Position) (bool, error) {
	host, after := c.config.Host, max(start.Zxid-1, 0)
	if err := host.Sync(ctx); err != nil {
		return false, err
	}
	status, err := host.Status(ctx)
	switch {
	case err != nil, after < status.Floor, after > status.Zxid:
		return false, err
	case c.by.Who == nil, after >= status.Last:
		return true, nil
	}
	want := sdk.Following{From: after} // the member may not know the ACL of an old private change
	if !slices.ContainsFunc(c.request.Paths, func(root string) bool { return root == "/" || strings.Contains(root, "*") }) {
		for _, root := range c.request.Paths {
			want.Paths = append(want.Paths, root, root+"/**")
		}
	}
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err = c.readUpTo(reading, want, status.Last)
	if errors.Is(err, sdk.ErrCompacted) || err != nil && reading.Err() != nil {
		return false, ctx.Err()
	}
	return err == nil, err
}

// readUpTo reads the change log as the subscriber, up to a zxid.
func (c *call) readUpTo(ctx context.Context, want sdk.Following, zxid int64) error {
	feed, err := c.config.Host.FollowAs(ctx, c.by.Who, want)
	if err != nil {
		return err
	}
	defer feed.Close()
	for batch := make([]sdk.Transaction, 64); ; {
		n, err := feed.Next(ctx, batch)
		if err != nil || n > 0 && batch[n-1].Zxid >= zxid {
			return err
		}
	}
}

// create creates the subscription, deletes the consumer, and returns errNoConsumer.
func (c *call) create(ctx context.Context, start sdk.Position) error {
	r := c.request
	_, err := c.config.Next(ctx, sdk.SubscriptionRequest{Name: r.Name, Paths: r.Paths, Pool: r.Pool, Start: &start})
	if err != nil {
		return err
	}
	c.config.Log.Info("a subscription has taken over the offset of a JetStream consumer", "name", r.Name, "zxid", fmt.Sprintf("%#x", start.Zxid))
	if err := c.consumer.delete(ctx); err != nil {
		c.config.Log.Warn("the JetStream consumer of a subscription is not deleted yet", "name", r.Name, "error", err)
	}
	c.watchForLeftover(r.Name, returnTime)
	return errNoConsumer
}
