package views

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	maxCheckedSubscriptions = 20_000      // with more, the queue groups are not checked
	groupLogInterval        = time.Minute // between two lines of the log about queue groups
	maxLabelBytes           = 128         // see sdk.Metric
)

// queueGroups holds what is known about the queue groups that can get a change more than once. Each view has its own relay
// and NATS account, so a group spans neither members nor logins. Only the goroutine of check writes it.
type queueGroups struct {
	version uint64 // of the subscriptions that were checked
	routed  bool   // whether the server then had a route
	split   atomic.Pointer[SplitGroups]

	logged   SplitGroups
	loggedAt time.Time
}

// SplitGroups counts the queue groups that can get a change more than once, and names a client of the first group.
type SplitGroups struct {
	Count                  int
	Account, Group, Client string
}

// SplitGroups returns the result of the last check.
func (v *Views) SplitGroups() SplitGroups {
	if split := v.groups.split.Load(); split != nil {
		return *split
	}
	return SplitGroups{}
}

// checkQueueGroups checks the groups again if a subscription has begun or ended, and logs a new result.
func (v *Views) checkQueueGroups() {
	g, routed := &v.groups, v.server.NATS.NumRoutes() > 0
	version, count, err := v.server.Subscriptions().Version()
	if err == nil && count <= maxCheckedSubscriptions && (version != g.version || routed != g.routed) {
		split, err := v.describeQueueGroups()
		if err != nil {
			return // the next round tries again
		}
		g.version, g.routed = version, routed
		g.split.Store(&split)
	}
	if split := v.SplitGroups(); split.Count > 0 && split != g.logged && time.Since(g.loggedAt) >= groupLogInterval {
		g.logged, g.loggedAt = split, time.Now()
		v.config.Log.Warn("a NATS queue group gets each change once for each member and login: share a durable pull consumer instead",
			"account", split.Account, "group", split.Group, "client", split.Client, "groups", split.Count)
	}
}

// describeQueueGroups checks the present subscriptions. A member does not know the logins of the other members, so in a
// cluster every group counts.
func (v *Views) describeQueueGroups() (SplitGroups, error) {
	subscribers, err := v.server.Subscriptions().QueueSubscribers()
	if err != nil || len(subscribers) == 0 {
		return SplitGroups{}, err
	}
	ctx, cancel := context.WithTimeout(v.life, checkInterval)
	defer cancel()
	status, err := v.config.Host.Status(ctx)
	if err != nil {
		return SplitGroups{}, err
	}
	first, account, count := v.findSplitGroups(subscribers, len(status.Members) > 1)
	if count == 0 {
		return SplitGroups{}, nil
	}
	label := func(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxLabelBytes)], "") }
	return SplitGroups{count, label(account), label(first.Group), label(v.server.DescribeClient(first.Client))}, nil
}

// findSplitGroups counts the groups that several views can serve, and returns a subscriber of the first with its account.
func (v *Views) findSplitGroups(all []embedded.QueueSubscriber, clustered bool) (first embedded.QueueSubscriber, account string, count int) {
	type group struct{ account, name string }
	seen, split := map[group]*view{}, map[group]bool{}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, subscriber := range all {
		w := v.byClient[subscriber.Client]
		if w == nil {
			continue
		}
		g := group{w.account, subscriber.Group}
		if clustered || seen[g] != nil && seen[g] != w {
			if len(split) == 0 {
				first, account = subscriber, w.account
			}
			split[g] = true
		}
		seen[g] = w
	}
	return first, account, len(split)
}
