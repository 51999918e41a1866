package core

import (
	"cmp"
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/feed/subscribers"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// wireSubscriptions makes the parts that serve subscriptions. The change log must exist.
func (n *Node) wireSubscriptions(files *blockfiles.Disk) {
	cfg := &n.cfg
	n.unread = unread.New(unread.Config{
		Disk: files, Bytes: cfg.UnreadBytes, Age: cfg.FeedDiskAge, Changes: n.changes, Store: n.store,
		Started: func() bool { return !n.isStarting() }, ID: cfg.ID, Peers: n.log, Logger: n.logger,
	})
	n.subscribers = subscribers.New(subscribers.Config{
		ID: cfg.ID, Store: n.store, Changes: n.changes, Unread: n.unread, Now: cfg.now,
		Propose: n.proposer.Propose, NotServing: n.leadership.NotServing, Outage: &n.leadership.outage,
		LoginsChanged: func() <-chan struct{} { return n.logins.changed.wait() },
	})
}

// NextChanges implements sdk.Host.
func (n *Node) NextChanges(ctx context.Context, by sdk.Subscriber, request sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	if err := cmp.Or(n.mayAnswer(ctx, needData), n.levels.awaitFounding(ctx)); err != nil {
		return sdk.SubscriptionPage{}, err
	}
	defer n.chores.tokens.use.hold(by.Who)()
	return n.subscribers.Next(ctx, n.subscriberClient(by), &request)
}

// ManageSubscriptions implements sdk.Host.
func (n *Node) ManageSubscriptions(ctx context.Context, by sdk.Subscriber, command sdk.SubscriptionCommand) ([]sdk.Subscription, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return n.subscribers.Manage(ctx, n.subscriberClient(by), &command)
}

func (n *Node) subscriberClient(by sdk.Subscriber) subscribers.Client {
	client := subscribers.Client{Frontend: by.Frontend}
	if len(by.Who) > 0 {
		login := n.logins.newReader(slices.Clone(by.Who))
		client.Login = func(s *fsm.State) ([]sdk.Identity, error) {
			err := login.refresh(s)
			return login.who, err
		}
	}
	return client
}

// HasUnreadChanges reports whether this member has all unread changes of subscriptions that the other members have. A member
// that has lost its disk fetches them after its start.
func (n *Node) HasUnreadChanges() bool { return n.unread.Complete() }

// subscriptionUses returns the subscriptions of each user.
func subscriptionUses(n *Node) (uses []usage.Use) {
	n.store.View(func(s *fsm.State) {
		byUser, all := s.Subscriptions.Uses()
		for user, own := range byUser {
			limit := min(subscriptions.MaxOfUser, own+subscriptions.MaxOfCluster-all)
			uses = append(uses, usage.Use{Resource: usage.Subscriptions, User: user, Amount: int64(own), Limit: int64(limit)})
		}
	})
	return uses
}
