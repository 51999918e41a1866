package plugins

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// subscriber returns whose subscriptions a plugin may use: those of a client that has logged in through it, or its own.
func (l *limited) subscriber(ctx context.Context, by sdk.Subscriber) (_ sdk.Subscriber, err error) {
	if len(l.grant.feed) == 0 {
		return by, notGranted("feed")
	}
	if l.name != "" {
		by.Frontend = l.name
	}
	if len(by.Who) == 0 {
		return by, nil
	}
	by.Who, err = l.operator(ctx, by.Who)
	if err == nil && len(by.Who) == 0 { // the client must not get the plugin's own subscriptions
		err = errNotLoggedIn
	}
	return by, err
}

// NextChanges implements sdk.Host.
func (l *limited) NextChanges(ctx context.Context, by sdk.Subscriber, request sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	by, err := l.subscriber(ctx, by)
	if err != nil {
		return sdk.SubscriptionPage{}, err
	}
	page, err := l.Host.NextChanges(ctx, by, request)
	page.Changes = slices.DeleteFunc(page.Changes, func(d sdk.Delivery) bool { return !fits(l.grant.feed, d.Path) })
	return page, err
}

// ManageSubscriptions implements sdk.Host.
func (l *limited) ManageSubscriptions(ctx context.Context, by sdk.Subscriber, command sdk.SubscriptionCommand) ([]sdk.Subscription, error) {
	by, err := l.subscriber(ctx, by)
	if err == nil && command.All {
		err = l.grant.need("streams")
	}
	if err != nil {
		return nil, err
	}
	list, err := l.Host.ManageSubscriptions(ctx, by, command)
	for i := range list {
		if !fits(l.grant.feed, list[i].OldestPath) {
			list[i].OldestPath = ""
		}
	}
	return list, err
}
