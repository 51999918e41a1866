package subscribers

import (
	"cmp"
	"context"
	"time"

	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// pipeline describes the takes of new changes that the workers of a pool have proposed at this member. Each take begins
// where the last take ends, so many takes share a commit. Apply refuses a take that does not begin at the offset.
// Service.mu guards a pipeline.
type pipeline struct {
	edition   int64        // of the subscription
	end       sdk.Position // of the last take
	succeeded bool         // a take has succeeded
	failed    bool         // a take has failed, so the later takes may fail too
}

// joinPipeline returns the pipeline of a subscription, and where its next take begins. The call has the turn.
func (c *call) joinPipeline(sub *subscriptions.Subscription) (p *pipeline, from sdk.Position) {
	c.withLocal(sub.ID, func(l *local) {
		if l.pipeline == nil || l.pipeline.failed || l.pipeline.edition != sub.Edition {
			l.pipeline = &pipeline{edition: sub.Edition}
		}
		p, from = l.pipeline, l.pipeline.end
	})
	if from.Before(sub.Next) {
		from = sub.Next
	}
	return p, from
}

// sendTake proposes a take, in a pipeline unless that is nil. It passes the turn on before the commit only if an earlier
// take of the pipeline has succeeded. So while Apply refuses all takes, they cost one record at a time.
func (c *call) sendTake(ctx context.Context, id int64, take *subscriptions.Take, p *pipeline) (subscriptions.Outcome, error) {
	if p == nil {
		return c.send(ctx, id, take, nil)
	}
	outcome, err := c.send(ctx, id, take, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		p.end = take.To
		if p.succeeded {
			c.leaveTurn()
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if outcome.Taken {
		p.succeeded = true
	} else {
		p.failed = true
	}
	return outcome, err
}

// awaitTurn waits until no other worker of a pool looks for changes at this member. Otherwise all would read and claim the
// same changes, and only one would succeed.
func (c *call) awaitTurn(ctx context.Context, id int64, loginsChanged <-chan struct{}) (*sdk.SubscriptionPage, error) {
	var turn chan struct{}
	c.withLocal(id, func(l *local) { turn = l.turn })
	timer := time.NewTimer(max(time.Until(c.deadline), lingerLimit))
	defer timer.Stop()
	select {
	case turn <- struct{}{}:
		c.endTurn = func() { <-turn }
	case <-loginsChanged:
	case <-timer.C:
		return c.emptyPage(id), c.cfg.NotServing()
	case <-ctx.Done():
	}
	return nil, cmp.Or(ctx.Err(), c.cfg.NotServing())
}

func (c *call) leaveTurn() {
	if c.endTurn != nil {
		c.endTurn()
		c.endTurn = nil
	}
}
