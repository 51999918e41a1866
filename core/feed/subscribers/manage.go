package subscribers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// countTime limits how long one list counts backlogs. The next list continues the count.
const countTime = time.Second

// managed is a subscription that a client may manage.
type managed struct {
	*subscriptions.Subscription              // a copy
	end                         sdk.Position // of the changes that it may get
}

// Manage implements sdk.Host.ManageSubscriptions.
func (s *Service) Manage(ctx context.Context, client Client, command *sdk.SubscriptionCommand) ([]sdk.Subscription, error) {
	subs, err := s.visible(client, command)
	if err != nil {
		return nil, err
	}
	if command.Do == sdk.ListSubscriptions || command.Do == sdk.FindSubscription {
		return s.list(ctx, client, subs, command.Do == sdk.ListSubscriptions), nil
	}
	if len(subs) == 0 {
		return nil, fmt.Errorf("%w: you have no subscription with the ID %d", sdk.CodeNoNode, command.ID)
	}
	sub, change := subs[0], subscriptions.Command{ID: command.ID}
	var b backlog
	switch command.Do {
	case sdk.RemoveSubscription:
		change.Remove = true
	case sdk.SkipChange:
		b.oldest, err = s.oldestOf(ctx, sub)
		change.Skip = &b.oldest.At
	case sdk.SeekSubscription:
		change.Seek = &sdk.Position{Zxid: min(max(command.Zxid, 1), s.cfg.Store.Zxid()+1)}
		if command.Time != 0 {
			*change.Seek, err = s.positionAt(ctx, sub, command.Time)
		}
	default:
		err = invalid("%.40q is no action", command.Do)
	}
	if err == nil {
		_, err = s.propose(ctx, &change, nil)
	}
	if err != nil {
		return nil, err
	}
	described := s.describe(client, sub.Subscription, &b)
	if change.Seek != nil {
		described.Offset = *change.Seek
	}
	return []sdk.Subscription{described}, nil
}

// visible returns the subscriptions that a command selects and a client may manage, by their IDs.
func (s *Service) visible(client Client, command *sdk.SubscriptionCommand) (subs []managed, err error) {
	lists := command.Do == sdk.ListSubscriptions
	s.cfg.Store.View(func(state *fsm.State) {
		var reader accounts.Reader
		if reader, err = client.reader(state); err != nil {
			return
		}
		add := func(sub *subscriptions.Subscription) {
			subs = append(subs, managed{sub.Clone(), state.Subscriptions.End(sub)})
		}
		if command.Do == sdk.FindSubscription {
			if sub := state.Subscriptions.Find(subscriptions.KeyOf(&reader, client.Frontend, command.Name)); sub != nil {
				add(sub)
			}
			return
		}
		manages := func(string) bool { return false }
		if client.Login != nil {
			who, _ := client.Login(state) // it has just succeeded
			manages = accounts.ManagesReadersOf(state.Accounts, who)
		}
		for sub := range state.Subscriptions.All() {
			selected := lists && (command.Name == "" || command.Name == sub.Key.Name) || !lists && command.ID == sub.ID
			own := sub.Key == subscriptions.KeyOf(&reader, client.Frontend, sub.Key.Name)
			if selected && (lists && command.All || own || manages(sub.Key.Account)) {
				add(sub)
			}
		}
	})
	slices.SortFunc(subs, func(a, b managed) int { return cmp.Compare(a.ID, b.ID) })
	return subs, err
}

// list describes some subscriptions, and with count also their backlogs.
func (s *Service) list(ctx context.Context, client Client, subs []managed, count bool) []sdk.Subscription {
	end := time.Now().Add(countTime)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	behind := 0
	for _, sub := range subs {
		if _, unread := sub.Unread(); unread {
			behind++
		}
	}
	list := make([]sdk.Subscription, len(subs))
	for i, sub := range subs {
		var b backlog
		if _, unread := sub.Unread(); count && unread { // each gets its share, or one long backlog would hide all later ones
			b = s.countBacklog(ctx, sub.Subscription, sub.end, time.Until(end)/time.Duration(behind))
			behind--
			b.lost = ctx.Err() == nil && s.hasLost(ctx, sub.Subscription, &b) || b.lost
		}
		list[i] = s.describe(client, sub.Subscription, &b)
	}
	return list
}

// describe returns a subscription as a client sees it.
func (s *Service) describe(client Client, sub *subscriptions.Subscription, b *backlog) sdk.Subscription {
	offset, _ := sub.Unread()
	described := sdk.Subscription{
		ID: sub.ID, Account: sub.Key.Account, Frontend: sub.Key.Frontend, Name: sub.Key.Name, Paths: sub.Selection.Paths, Pool: sub.Pool,
		Offset: offset, Pending: b.pending, Unacked: b.unacked, LastDelivery: sub.Delivered, State: s.stateOf(sub, b),
	}
	if sub.Key.Limit != "" {
		described.Limit = sub.Selection.Reader.Limit
	}
	if i := slices.IndexFunc(sub.Claims, func(c subscriptions.Claim) bool { return !c.Gap }); i >= 0 {
		described.Deliveries = sub.Claims[i].Deliveries
	}
	s.cfg.Store.View(func(state *fsm.State) { // a service account may read in a space that its owner may not
		if client.Login == nil {
			described.OldestPath = b.oldest.Path
		} else if who, err := client.Login(state); err == nil && b.oldest.Path != "" {
			if most, _ := state.Accounts.Rights(who, b.oldest.Path); most&sdk.PermRead != 0 {
				described.OldestPath = b.oldest.Path
			}
		}
	})
	return described
}

// oldestOf returns the oldest change that a subscription has not acknowledged.
func (s *Service) oldestOf(ctx context.Context, sub managed) (unread.Entry, error) {
	var b backlog
	from, behind := sub.Unread()
	if !behind {
		from = sub.end
	}
	err := s.scan(ctx, sub, from, func(batch *unread.Batch) bool {
		b.add(sub.Subscription, batch)
		return b.oldest.Path == ""
	})
	if err == nil && b.oldest.Path == "" {
		err = invalid("%s has no change to skip", sub.Key.Name)
	}
	return b.oldest, err
}

// positionAt returns the position of a subscription's first change from a time on, or the end of its changes.
func (s *Service) positionAt(ctx context.Context, sub managed, time int64) (sdk.Position, error) {
	var found sdk.Position
	s.cfg.Store.View(func(state *fsm.State) { found = sdk.PositionAfter(s.cfg.Changes.ZxidBefore(state.Feed, time-1)) })
	err := s.scan(ctx, sub, found, func(batch *unread.Batch) bool {
		found = batch.To
		i := slices.IndexFunc(batch.Entries, func(e unread.Entry) bool { return e.Time >= time })
		if i >= 0 {
			found = batch.Entries[i].At
		}
		return i < 0
	})
	return found, err
}

// scan passes the changes of a subscription from a position on to visit, until visit returns false.
func (s *Service) scan(ctx context.Context, sub managed, from sdk.Position, visit func(*unread.Batch) bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for from.Before(sub.end) {
		batch, err := s.cfg.Unread.Read(ctx, unread.Query{Selection: sub.Selection, From: from, Until: sub.end, Count: pageBytes, Bytes: pageBytes})
		if errors.Is(err, unread.ErrAgain) && sleep.For(ctx, retryPause) {
			continue
		}
		if err = cmp.Or(err, ctx.Err()); err != nil || !visit(&batch) {
			return err
		}
		from = batch.To
	}
	return nil
}
