package cluster

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	accountRounds  = 15 // a stream account that was well is checked in one of so many rounds
	alertChecks    = 2  // after which a suspect makes all stream accounts be checked in each round
	parallelChecks = 16
)

// inspectors checks the shared account and the stream accounts. One goroutine uses it.
type inspectors struct {
	shared         *inspector
	streamAccounts map[*embedded.StreamAccount]*inspector
	round          int
	alert          bool
	delayed        int // rounds in a row that have found a broken copy
}

// check does one round. A power cut can break many copies, so it waits until their inspectors have caught up,
// and one restart repairs them all.
func (all *inspectors) check(ctx context.Context, required int) (broken []*brokenCopy, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	due := all.nextRound()
	found := make([][]*brokenCopy, len(due))
	var checking errgroup.Group
	checking.SetLimit(parallelChecks)
	for i, in := range due {
		in.required = required
		checking.Go(func() (err error) {
			found[i], err = in.check(ctx)
			return err
		})
	}
	err, all.alert = checking.Wait(), false
	for _, in := range due {
		for _, checks := range in.seen {
			all.alert = all.alert || checks >= alertChecks
		}
	}
	broken = slices.Concat(found...)
	if len(broken) > 0 && len(all.streamAccounts) > 0 && all.delayed < alertChecks {
		all.delayed++
		return nil, err
	}
	all.delayed = 0
	return broken, err
}

// nextRound returns the inspectors whose turn it is.
func (all *inspectors) nextRound() []*inspector {
	all.round++
	due, former := []*inspector{all.shared}, all.streamAccounts
	all.streamAccounts = map[*embedded.StreamAccount]*inspector{}
	for i, streamAccount := range all.shared.cluster.server.StreamAccounts().All() {
		in := cmp.Or(former[streamAccount], &inspector{cluster: all.shared.cluster, account: streamAccount.Name, js: streamAccount.JetStream})
		all.streamAccounts[streamAccount] = in
		if all.alert || len(in.seen) > 0 || (all.round+i)%accountRounds == 0 {
			due = append(due, in)
		}
	}
	return due
}
