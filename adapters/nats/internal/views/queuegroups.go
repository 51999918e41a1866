package views

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	maxCheckedSubscriptions = 20_000      // with more, the queue groups are not checked
	groupLogInterval        = time.Minute // between two lines of the log about queue groups
)

// queueGroups holds what is known about the queue groups that can get a change more than once. Each view has its own relay
// and NATS account, so a group spans neither members nor logins. Only the goroutine of check writes it.
type queueGroups struct {
	version uint64 // of the subscriptions that were checked
	routed  bool   // whether the server then had a route
	warning atomic.Pointer[string]

	logged   string
	loggedAt time.Time
}

// Warning names a client whose queue group can get a change more than once, or returns "".
func (v *Views) Warning() string {
	if warning := v.groups.warning.Load(); warning != nil {
		return *warning
	}
	return ""
}

// checkQueueGroups updates the warning if a subscription has begun or ended, and logs a new warning.
func (v *Views) checkQueueGroups() {
	g, routed := &v.groups, v.server.NumRoutes() > 0
	version, count, err := v.server.Subscriptions().Version()
	if err == nil && count <= maxCheckedSubscriptions && (version != g.version || routed != g.routed) {
		warning, err := v.describeQueueGroups()
		if err != nil {
			return // the next round tries again
		}
		g.version, g.routed = version, routed
		g.warning.Store(&warning)
	}
	if warning := v.Warning(); warning != "" && warning != g.logged && time.Since(g.loggedAt) >= groupLogInterval {
		g.logged, g.loggedAt = warning, time.Now()
		v.config.Log.Warn("a NATS queue group can get duplicates", "problem", warning)
	}
}

// describeQueueGroups returns the warning for the present subscriptions. A member does not know the logins of the other
// members, so in a cluster every group counts.
func (v *Views) describeQueueGroups() (string, error) {
	subscribers, err := v.server.Subscriptions().QueueSubscribers()
	if err != nil || len(subscribers) == 0 {
		return "", err
	}
	ctx, cancel := context.WithTimeout(v.life, checkInterval)
	defer cancel()
	status, err := v.config.Host.Status(ctx)
	if err != nil {
		return "", err
	}
	first, account, count := v.findSplitGroups(subscribers, len(status.Members) > 1)
	if count == 0 {
		return "", nil
	}
	warning := fmt.Sprintf("the queue group %.60q of the account %s gets each change once for each member and login that its clients use: "+
		"let the client %s share a durable pull consumer instead", first.Group, account, v.server.DescribeClient(first.Client))
	if count > 1 {
		warning += fmt.Sprintf(" (%d queue groups are affected)", count)
	}
	return warning, nil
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
