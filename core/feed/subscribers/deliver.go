package subscribers

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// After a page that was not full, changes collect for the next page, so that a busy subscriber costs few records.
	lingerPerChange = 2 * time.Millisecond
	lingerLimit     = 40 * time.Millisecond

	searchTime = time.Second // after which a search for the next change records its progress
	// passInterval is the least time between two records that only move the offset past changes that the subscriber does not
	// get.
	passInterval = time.Second
	retryPause   = 50 * time.Millisecond
)

// search notes a range in which a call has found nothing.
type search struct {
	edition  int64
	from, to sdk.Position
}

// deliver reads and claims what a subscription offers. It returns nil if the caller should look at the state again.
func (c *call) deliver(ctx context.Context, v *view, offer int) (*sdk.SubscriptionPage, error) {
	sub := v.sub
	q, isGap := c.queryFor(v, offer)
	isNew := offer == len(sub.Claims)
	if isNew && c.lingers(ctx, sub.ID) {
		return nil, nil
	}
	var p *pipeline
	if isNew && c.process.Pool {
		p, q.From = c.joinPipeline(sub)
	}
	take := &subscriptions.Take{Edition: sub.Edition, From: q.From, To: q.Until, Gap: isGap}
	var batch unread.Batch
	if !isGap {
		var err error
		batch, err = c.search(ctx, sub.Edition, q)
		if errors.Is(err, unread.ErrAgain) {
			return c.pause(ctx, sub.ID)
		} else if err != nil {
			return nil, err
		}
		take.To = batch.To
		take.Gap = batch.Lost && !sub.Covers(batch.To)
		take.Empty = len(batch.Entries) == 0 && !take.Gap
		if len(batch.Entries) > 0 {
			take.First = batch.Entries[0].At
		}
	}
	if p != nil && take.From != sub.Next && len(batch.Entries) == 0 { // the state after the earlier takes decides on a gap
		return c.await(ctx, sub.ID, time.Now().Add(retryPause), v.changed, nil)
	}
	if take.Empty && isNew && !batch.Lost && batch.To == v.end && !c.mayPass(sub.ID) {
		return c.pause(ctx, sub.ID)
	}
	outcome, err := c.sendTake(ctx, sub.ID, take, p)
	switch {
	case err != nil:
		return nil, err
	case !outcome.Taken:
		return c.await(ctx, sub.ID, time.Now().Add(retryPause), v.changed, nil)
	case take.Empty && (time.Since(c.deadline) > searchTime || batch.To == v.end):
		return c.await(ctx, sub.ID, time.Now(), nil, nil)
	case take.Empty:
		return nil, nil
	}
	// The record has come after every revocation that was acknowledged before the request. The process holds the claim now,
	// so the next step reads the same range again.
	if !take.Gap && !c.reread && store.Get(c.cfg.Store, rightsVersionOf) != v.rights {
		c.reread = true
		return nil, nil
	}
	c.noteLinger(sub.ID, len(batch.Entries), batch.To == v.end)
	return c.pageOf(sub.ID, &outcome.Claim, batch.Entries), nil
}

// queryFor returns the query for an offer, and whether the offer is a gap.
func (c *call) queryFor(v *view, offer int) (q unread.Query, isGap bool) {
	sub := v.sub
	q = unread.Query{
		Selection: sub.Selection, From: sub.Next, Until: v.end,
		Count: c.request.Max, Bytes: min(cmp.Or(c.request.MaxBytes, pageBytes), pageBytes),
	}
	if offer == len(sub.Claims) {
		if sub.Widened != (sdk.Position{}) && sub.Widened.Before(q.Until) {
			q.Until = sub.Widened
		}
		return q, false
	}
	claim := &sub.Claims[offer]
	q.From, q.Until = claim.From, claim.To
	if claim.Number != 0 && claim.Holder == c.process.Holder { // the process may also have got an earlier reply with the claim
		q.Count = sdk.MaxSubscriptionPage
	} else if claim.Singly {
		q.Count = 1
	}
	return q, claim.Gap
}

// search reads until it has found changes or a loss, has reached the end of a query, or has taken searchTime.
func (c *call) search(ctx context.Context, edition int64, q unread.Query) (unread.Batch, error) {
	if c.searched.edition != edition || c.searched.from != q.From || q.Until.Before(c.searched.to) {
		c.searched = search{edition, q.From, q.From}
	}
	for began := time.Now(); ; {
		q.From = c.searched.to
		batch, err := c.cfg.Unread.Read(ctx, q)
		if err != nil || batch.Lost || len(batch.Entries) > 0 {
			return batch, err
		}
		c.searched.to = batch.To
		if !batch.To.Before(q.Until) || time.Since(began) > searchTime {
			return batch, nil
		}
	}
}

// pause waits a moment, after it has sent the acknowledgement.
func (c *call) pause(ctx context.Context, id int64) (*sdk.SubscriptionPage, error) {
	if c.ack != nil {
		_, err := c.send(ctx, id, nil, nil)
		return nil, err
	}
	return c.await(ctx, id, time.Now().Add(retryPause), nil, nil)
}

// lingers waits while changes collect for the next page, at most once in a call. It reports whether it has waited.
func (c *call) lingers(ctx context.Context, id int64) bool {
	var rest time.Duration
	c.withLocal(id, func(l *local) { rest = time.Until(l.linger) })
	if c.lingered || rest <= 0 {
		return false
	}
	c.lingered = true
	sleep.For(ctx, rest)
	return true
}

// noteLinger lets changes collect after a page that had all that there was, unless a single change has come alone.
func (c *call) noteLinger(id int64, changes int, all bool) {
	if all && changes > 1 && changes < c.request.Max {
		until := time.Now().Add(min(time.Duration(changes)*lingerPerChange, lingerLimit))
		c.withLocal(id, func(l *local) { l.linger = until })
	}
}

// mayPass reports whether a record may now move the offset past changes that the subscriber does not get.
func (c *call) mayPass(id int64) (may bool) {
	c.withLocal(id, func(l *local) {
		if may = time.Since(l.passed) >= passInterval; may {
			l.passed = time.Now()
		}
	})
	return may
}

// pageOf returns the reply for a claim.
func (c *call) pageOf(id int64, claim *subscriptions.Claim, entries []unread.Entry) *sdk.SubscriptionPage {
	page := &sdk.SubscriptionPage{Ack: receipt{id, c.process.Holder, claim.Number, claim.To}.String(), Gap: claim.Gap}
	if len(entries) == 0 {
		return page
	}
	page.Changes = make([]sdk.Delivery, len(entries))
	for i := range entries {
		e := &entries[i]
		change := sdk.Change{Kind: e.Kind, Path: e.Path, Data: e.Data, Version: e.Version, Private: e.Private}
		page.Changes[i] = sdk.Delivery{Change: change, At: e.At, Time: e.Time, Deliveries: claim.Others, Note: e.Note}
	}
	page.Changes[0].Deliveries = claim.Deliveries
	return page
}
