package leader

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	lagLimit  = time.Second // how much later than another member the leader may apply a transaction
	holeTries = 20          // how often the leader tries to hand over before it publishes a gap after all
)

// hole describes changes that this member's log lacks.
type hole struct {
	after int64 // they follow this zxid
	tries int   // to find another member for them
}

func byLast(a, b call) int { return cmp.Compare(a.Last, b.Last) }

// watchReach hands the stream over whenever this member lacks a transaction that another one had a check ago. That happens
// if its Grove server is slow, suspended, paused or cut off. It ends a term whose majority is outdated, and returns
// when the term ends.
func (t *Term) watchReach() {
	tick := time.NewTicker(lagLimit)
	defer tick.Stop()
	var own, due int64
	for {
		select {
		case <-tick.C:
		case <-t.life.Done():
			return
		}
		if status, err := t.member.status(t.life); err == nil {
			own = status.Last
		}
		answers := t.member.askAll(t.life, askReach, call{}, t.peers, lagLimit/2)
		if t.needed < min(t.majority(), len(answers)+1) || t.hasOtherPeers() {
			t.end(ErrChanged)
		}
		if len(answers) == 0 {
			due = 0
			continue
		}
		best := slices.MaxFunc(answers, byLast)
		if own < min(due, best.Last) {
			t.handOver(t.life, best.From, "this member is behind")
		}
		due = best.Last
	}
}

// AvoidGap hands the stream to a member whose change log has the changes after one zxid and up to another, and returns
// ErrChanged. It returns nil if the gap must be published.
func (t *Term) AvoidGap(ctx context.Context, after, upTo int64) error {
	m := t.member
	answers := m.askAll(ctx, askReach, call{}, t.peers, noteTimeout)
	informed := len(answers)+1 >= t.needed
	answers = slices.DeleteFunc(answers, func(c call) bool { return c.Floor > after || c.Last < upTo })
	if m.hole.after != after {
		m.hole = hole{after: after}
	}
	if informed && len(answers) == 0 || m.hole.tries >= holeTries {
		return context.Cause(ctx)
	}
	if m.hole.tries++; len(answers) > 0 {
		t.handOver(ctx, slices.MaxFunc(answers, byLast).From, "the change log of this member lacks changes")
	}
	select { // the next attempt would find the same
	case <-time.After(checkInterval):
	case <-ctx.Done():
	}
	return ErrChanged
}

// handOver asks JetStream to make a peer the leader. The callers try again if that has no effect.
func (t *Term) handOver(ctx context.Context, peer, reason string) {
	m := t.member
	m.Log.Info("another member is asked to publish the changes", "member", peer, "reason", reason)
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	request, _ := json.Marshal(server.JSApiLeaderStepdownRequest{Placement: &server.Placement{Preferred: peer}}) // never fails
	reply, err := m.Conn.RequestWithContext(ctx, fmt.Sprintf(server.JSApiStreamLeaderStepDownT, m.Stream), request)
	var answer server.JSApiStreamLeaderStepDownResponse
	if err == nil {
		err = cmp.Or(json.Unmarshal(reply.Data, &answer), answer.ToError())
	}
	if err != nil && t.life.Err() == nil {
		m.Log.Warn("this member cannot hand the NATS stream over", "member", peer, "error", err)
	}
}
