package plugin

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// This file has both ends of the requests about subscriptions.

// NextChanges implements sdk.Host.
func (l *remoteLogins) NextChanges(ctx context.Context, by sdk.Subscriber, r sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	answer, err := l.askAs(ctx, by, &pluginpb.Maintain{Do: pluginpb.Maintain_NEXT_CHANGES, Next: &pluginpb.SubscriptionRequest{
		Name: []byte(r.Name), Paths: each(r.Paths, bytesOfText), Pool: r.Pool, Ack: []byte(r.Ack), Unfinished: optionalPosition(r.Unfinished),
		Working: r.Working, Batch: r.Batch, Undelivered: r.Undelivered, Max: int64(r.Max), MaxBytes: int64(r.MaxBytes),
		WaitNanos: r.Wait.Nanoseconds(), Start: optionalPosition(r.Start),
	}})
	page := answer.GetPage()
	changes := each(page.GetChanges(), func(d *pluginpb.Delivery) sdk.Delivery {
		at := sdk.Position{Zxid: d.GetZxid(), Index: int(d.GetIndex())}
		return sdk.Delivery{
			Change: changeOf(d.GetChange()), At: at, Time: d.GetTime(), Deliveries: int(d.GetDeliveries()), Note: noteOf(d.GetNote()),
		}
	})
	return sdk.SubscriptionPage{Ack: string(page.GetAck()), Gap: page.GetGap(), Changes: changes, Outdated: page.GetOutdated()}, err
}

func answerNextChanges(ctx context.Context, host sdk.Host, request *pluginpb.Maintain) (*pluginpb.SubscriptionPage, error) {
	r := request.GetNext()
	page, err := host.NextChanges(ctx, subscriberOf(request), sdk.SubscriptionRequest{
		Name: string(r.GetName()), Paths: each(r.GetPaths(), textOfBytes), Pool: r.GetPool(), Ack: string(r.GetAck()),
		Unfinished: optionalPositionOf(r.GetUnfinished()), Working: r.GetWorking(), Batch: r.GetBatch(), Undelivered: r.GetUndelivered(),
		Max: int(r.GetMax()), MaxBytes: int(r.GetMaxBytes()), Wait: time.Duration(r.GetWaitNanos()), Start: optionalPositionOf(r.GetStart()),
	})
	changes := each(page.Changes, func(d sdk.Delivery) *pluginpb.Delivery {
		return &pluginpb.Delivery{
			Change: change(d.Change), Zxid: d.At.Zxid, Index: int64(d.At.Index), Time: d.Time, Deliveries: int64(d.Deliveries),
			Note: note(d.Note),
		}
	})
	return &pluginpb.SubscriptionPage{Ack: []byte(page.Ack), Gap: page.Gap, Changes: changes, Outdated: page.Outdated}, err
}

// ManageSubscriptions implements sdk.Host.
func (l *remoteLogins) ManageSubscriptions(ctx context.Context, by sdk.Subscriber, c sdk.SubscriptionCommand) ([]sdk.Subscription, error) {
	answer, err := l.askAs(ctx, by, &pluginpb.Maintain{Do: pluginpb.Maintain_MANAGE_SUBSCRIPTIONS, Command: &pluginpb.SubscriptionCommand{
		Do: []byte(c.Do), All: c.All, Name: []byte(c.Name), Id: c.ID, Zxid: c.Zxid, Time: c.Time,
	}})
	return each(answer.GetSubscriptions(), func(s *pluginpb.Subscription) sdk.Subscription {
		return sdk.Subscription{
			ID: s.GetId(), Account: string(s.GetAccount()), Limit: each(s.GetLimit(), textOfBytes), Frontend: string(s.GetFrontend()),
			Name: string(s.GetName()), Paths: each(s.GetPaths(), textOfBytes), Pool: s.GetPool(), Offset: positionOf(s.GetOffset()),
			Pending: int(s.GetPending()), Unacked: int(s.GetUnacked()), Deliveries: int(s.GetDeliveries()),
			OldestPath: string(s.GetOldestPath()), LastDelivery: s.GetLastDelivery(), State: string(s.GetState()),
		}
	}), err
}

func answerManageSubscriptions(ctx context.Context, host sdk.Host, request *pluginpb.Maintain) ([]*pluginpb.Subscription, error) {
	c := request.GetCommand()
	list, err := host.ManageSubscriptions(ctx, subscriberOf(request), sdk.SubscriptionCommand{
		Do: sdk.SubscriptionAction(c.GetDo()), All: c.GetAll(), Name: string(c.GetName()), ID: c.GetId(), Zxid: c.GetZxid(), Time: c.GetTime(),
	})
	return each(list, func(s sdk.Subscription) *pluginpb.Subscription {
		return &pluginpb.Subscription{
			Id: s.ID, Account: []byte(s.Account), Limit: each(s.Limit, bytesOfText), Frontend: []byte(s.Frontend), Name: []byte(s.Name),
			Paths: each(s.Paths, bytesOfText), Pool: s.Pool, Offset: optionalPosition(&s.Offset), Pending: int64(s.Pending),
			Unacked: int64(s.Unacked), Deliveries: int64(s.Deliveries), OldestPath: []byte(s.OldestPath), LastDelivery: s.LastDelivery,
			State: []byte(s.State),
		}
	}), err
}

// askAs sends the request of a subscriber. Thousands of them can wait, so they count like logins.
func (l *remoteLogins) askAs(ctx context.Context, by sdk.Subscriber, request *pluginpb.Maintain) (*pluginpb.Maintained, error) {
	request.Operator = each(by.Who, identity)
	return askLogins(ctx, l, &pluginpb.Frame{Body: &pluginpb.Frame_Maintain{Maintain: request}}, (*pluginpb.Frame).GetMaintained)
}

func subscriberOf(request *pluginpb.Maintain) sdk.Subscriber {
	return sdk.Subscriber{Who: each(request.GetOperator(), identityOf)}
}

func bytesOfText(text string) []byte { return []byte(text) }

func textOfBytes(text []byte) string { return string(text) }

func positionOf(p *pluginpb.Position) sdk.Position {
	return sdk.Position{Zxid: p.GetZxid(), Index: int(p.GetIndex())}
}

func optionalPosition(p *sdk.Position) *pluginpb.Position {
	if p == nil {
		return nil
	}
	return &pluginpb.Position{Zxid: p.Zxid, Index: int64(p.Index)}
}

func optionalPositionOf(p *pluginpb.Position) *sdk.Position {
	if p == nil {
		return nil
	}
	return new(positionOf(p))
}
