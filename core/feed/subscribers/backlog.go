package subscribers

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

const (
	laggingAfter     = 2 * time.Minute
	unusedAfter      = time.Hour // with pending changes
	nearLimitPercent = 80
)

// backlog counts the changes that a subscription has not acknowledged. A member continues the count while the subscription
// stands still, so a stopped subscriber costs only its new changes.
type backlog struct {
	of backlogStart
	to sdk.Position // it has counted up to here

	pending, unacked int
	bytes            int64
	lost             bool
	oldest           unread.Entry // without its data; empty if there is none
}

// backlogStart changes when a subscription moves.
type backlogStart struct {
	edition      int64
	offset, next sdk.Position
	claims       int
}

// countBacklog continues the count of a subscription up to a position, or until ctx ends. It begins no further read after
// its share of the time.
func (s *Service) countBacklog(ctx context.Context, sub *subscriptions.Subscription, end sdk.Position, share time.Duration) (b backlog) {
	offset, behind := sub.Unread()
	if !behind {
		return backlog{}
	}
	start := backlogStart{sub.Edition, offset, sub.Next, len(sub.Claims)}
	s.withLocal(sub.ID, func(l *local) { b = l.backlog })
	if b.of != start {
		b = backlog{of: start, to: offset}
	}
	for began := time.Now(); b.to.Before(end) && ctx.Err() == nil; {
		batch, err := s.cfg.Unread.Read(ctx, unread.Query{Selection: sub.Selection, From: b.to, Until: end, Count: pageBytes, Bytes: pageBytes})
		if err != nil {
			break
		}
		b.add(sub, &batch)
		if time.Since(began) > share {
			break
		}
	}
	s.withLocal(sub.ID, func(l *local) { l.backlog = b })
	return b
}

func (b *backlog) add(sub *subscriptions.Subscription, batch *unread.Batch) {
	b.to = batch.To
	b.lost = b.lost || batch.Lost && !sub.Covers(batch.To)
	for _, e := range batch.Entries {
		claimed := func(c subscriptions.Claim) bool { return !c.Gap && !e.At.Before(c.From) && e.At.Before(c.To) }
		switch {
		case !e.At.Before(sub.Next):
			b.pending++
		case slices.ContainsFunc(sub.Claims, claimed):
			b.unacked++
		default:
			continue
		}
		b.bytes += int64(e.Size())
		if b.oldest.Path == "" {
			b.oldest = unread.Entry{At: e.At, Time: e.Time, Path: string([]byte(e.Path))} // the path must not keep a block in memory
		}
	}
}

// hasLost reports whether the oldest unread changes of a subscription have gone since a backlog counted them.
func (s *Service) hasLost(ctx context.Context, sub *subscriptions.Subscription, b *backlog) bool {
	if b.lost || b.oldest.Path == "" {
		return b.lost
	}
	after := sdk.Position{Zxid: b.oldest.At.Zxid, Index: b.oldest.At.Index + 1}
	batch, err := s.cfg.Unread.Read(ctx, unread.Query{Selection: sub.Selection, From: b.oldest.At, Until: after, Count: 1})
	return err == nil && batch.Lost && !sub.Covers(batch.To)
}

// stateOf returns the first problem of a subscription, or "".
func (s *Service) stateOf(sub *subscriptions.Subscription, b *backlog) string {
	now := s.cfg.Now()
	unused := now.Sub(time.UnixMilli(sub.Used))
	var waited time.Duration
	if b.oldest.Path != "" {
		waited = now.Sub(time.UnixMilli(b.oldest.Time))
	}
	switch {
	case b.lost || slices.ContainsFunc(sub.Claims, func(c subscriptions.Claim) bool { return c.Gap && c.From != c.To }):
		return sdk.SubscriptionMissed
	case unused.Milliseconds() > subscriptions.AbandonedAfter || min(unused, waited) > unusedAfter:
		return sdk.SubscriptionAbandoned
	case b.bytes*100 >= s.cfg.Unread.Limit()*nearLimitPercent:
		return sdk.SubscriptionNearLimit
	case waited > laggingAfter:
		return sdk.SubscriptionLagging
	}
	return ""
}
