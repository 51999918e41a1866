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
	homeRounds     = 15 // a home that was well is checked in one of so many rounds
	alertChecks    = 2  // after which a suspect makes all homes be checked in each round
	parallelChecks = 16
)

// inspectors checks the shared account and the homes. One goroutine uses it.
type inspectors struct {
	shared  *inspector
	homes   map[*embedded.Home]*inspector
	round   int
	alert   bool
	delayed int // rounds in a row that have found a broken copy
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
	if len(broken) > 0 && len(all.homes) > 0 && all.delayed < alertChecks {
		all.delayed++
		return nil, err
	}
	all.delayed = 0
	return broken, err
}

// nextRound returns the inspectors whose turn it is.
func (all *inspectors) nextRound() []*inspector {
	all.round++
	due, former := []*inspector{all.shared}, all.homes
	all.homes = map[*embedded.Home]*inspector{}
	for i, home := range all.shared.cluster.server.Homes().All() {
		in := cmp.Or(former[home], &inspector{cluster: all.shared.cluster, account: home.Name, js: home.JetStream})
		all.homes[home] = in
		if all.alert || len(in.seen) > 0 || (all.round+i)%homeRounds == 0 {
			due = append(due, in)
		}
	}
	return due
}
