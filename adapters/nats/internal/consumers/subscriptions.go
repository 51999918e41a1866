package consumers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// lagOf returns the entry of a subscription in a listing.
func lagOf(s sdk.Subscription) Lag {
	lag := Lag{
		ID: s.ID, Account: s.Account, Owner: s.Account, Name: s.Name, Durable: true, Paths: s.Paths, Limit: s.Limit, Pool: s.Pool,
		Zxid: s.Offset.Zxid, Pending: uint64(s.Pending), AckPending: s.Unacked, Deliveries: s.Deliveries, OldestPath: s.OldestPath,
		LastDelivery: s.LastDelivery, State: s.State,
	}
	if s.Deliveries > 1 {
		lag.Redelivered = 1
	}
	return lag
}

// Subscriptions lists the subscriptions that a login may manage, or without one those of the frontend. A server that
// cannot serve subscriptions has none.
func (m *Manager) Subscriptions(ctx context.Context, who []sdk.Identity, which sdk.SubscriptionCommand) ([]sdk.Subscription, error) {
	which.Do = sdk.ListSubscriptions
	all, err := m.Host.ManageSubscriptions(ctx, sdk.Subscriber{Who: who, Frontend: m.Frontend}, which)
	if errors.Is(err, sdk.CodeUnimplemented) {
		return nil, nil
	}
	return all, err
}

func (m *Manager) removeSubscription(ctx context.Context, v Viewer, id int64) *nats.Msg {
	removed, refusal := m.change(ctx, v, sdk.SubscriptionCommand{Do: sdk.RemoveSubscription, ID: id})
	if refusal != nil {
		return refusal
	}
	m.Log.Info("a subscription is removed", "name", removed.Name, "id", id, "by", v.Login)
	return replyOf(struct{}{})
}

// seek moves the offset of a subscription. The reply has the path of a change that it has skipped.
func (m *Manager) seek(ctx context.Context, v Viewer, to selection) *nats.Msg {
	given := slices.DeleteFunc([]bool{to.Skip, to.Zxid != 0, to.Time != 0}, func(is bool) bool { return !is })
	if to.ID == 0 || len(given) != 1 || to.Zxid < 0 || to.Time < 0 {
		return service.ErrorReply(sdk.CodeBadArguments, "the request needs id, and either skip, a positive zxid or a positive time")
	}
	command := sdk.SubscriptionCommand{Do: sdk.SeekSubscription, ID: to.ID, Zxid: to.Zxid, Time: to.Time}
	if to.Skip {
		command.Do = sdk.SkipChange
	}
	moved, refusal := m.change(ctx, v, command)
	if refusal != nil {
		return refusal
	}
	if to.Skip {
		m.Log.Info("a change of a subscription is skipped", "name", moved.Name, "id", to.ID, "by", v.Login)
		return replyOf(map[string]string{"skipped": moved.OldestPath})
	}
	m.Log.Info("the offset of a subscription is moved", "name", moved.Name, "id", to.ID, "zxid", fmt.Sprintf("%#x", moved.Offset.Zxid), "by", v.Login)
	return replyOf(map[string]int64{"zxid": moved.Offset.Zxid})
}

// change runs a command, and returns its subscription or the reply for its error.
func (m *Manager) change(ctx context.Context, v Viewer, command sdk.SubscriptionCommand) (_ sdk.Subscription, refusal *nats.Msg) {
	changed, err := m.Host.ManageSubscriptions(ctx, sdk.Subscriber{Who: v.Who, Frontend: m.Frontend}, command)
	if errors.Is(err, sdk.CodeNoNode) || err == nil && len(changed) == 0 {
		return sdk.Subscription{}, service.ErrorReply(sdk.CodeNoNode, fmt.Sprintf("you have no subscription with the ID %d", command.ID))
	}
	if err == nil {
		return changed[0], nil
	}
	code, _ := errors.AsType[sdk.Code](err)
	return sdk.Subscription{}, service.ErrorReply(cmp.Or(code, sdk.CodeConnectionLoss), err.Error())
}

// RunSubscriptions checks the subscriptions that list returns, until ctx ends.
func (m *Monitor) RunSubscriptions(ctx context.Context, list func(context.Context) ([]sdk.Subscription, error)) {
	for started := time.Now(); sleep.For(ctx, intervalAfter(started)); {
		listing, cancel := context.WithTimeout(ctx, listTimeout)
		all, _ := list(listing) // after an error, the other members know better
		cancel()
		sum := totals{}
		for _, s := range all {
			t := totalOf(s.State, uint64(s.Pending+s.Unacked))
			t.deliveries = s.Deliveries
			sum.add(cmp.Or(s.Account, labelAnonymous), t)
		}
		m.update(func() { m.subscriptions = sum })
	}
}
