package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// A standalone server with a stream keeps publishing while its cluster grows, until enough other servers can join it.

// minMerge is how many servers it takes before several streams become one, while each of those servers has its own stream
// to serve. Fewer could not survive the failure of a server.
const minMerge = 3

var errFormed = errors.New("enough members have an embedded server that can join")

// formation decides when a standalone server joins the others. One goroutine uses it.
type formation struct {
	*Member
	ready   readiness
	claimed bool
	able    []string  // the other members that could join at the last step
	changed time.Time // when these last changed
}

// run returns the reason for a restart in the NATS cluster, and otherwise runs until ctx ends.
func (f *formation) run(ctx context.Context) error {
	defer f.ready.withdraw(ctx)
	return everyCheck(ctx, func(now time.Time) error {
		join, err := f.step(ctx, now)
		if join {
			f.next.join = true
			return restart{errFormed}
		}
		if err != nil && ctx.Err() == nil {
			f.config.Log.Debug("the embedded NATS server stays alone", "error", err)
		}
		return nil
	})
}

// step tells the other members of this one's stream, and reports whether it is time to join them.
func (f *formation) step(ctx context.Context, now time.Time) (join bool, err error) {
	status, others, err := f.members(ctx)
	if err != nil || !status.Serving || len(others) == 0 {
		f.ready.withdraw(ctx)
		return false, err
	}
	if !f.config.Form {
		err := f.registry.setClaim(ctx, true) // without the claim, the others make a new stream if this member misses a roll call
		return err == nil, err
	}
	if !f.claimed {
		if err := f.registry.setClaim(ctx, true); err != nil {
			return false, err
		}
		f.claimed = true
	}
	tree, err := f.ready.announce(ctx, status, true)
	if err != nil {
		return false, err
	}
	able := f.withRoutes(ctx, status.NodeID, others)
	able = slices.Compact(slices.Sorted(slices.Values(append(able, tree.ready...))))
	if !slices.Equal(able, f.able) {
		f.able, f.changed = able, now
	}
	needed := (len(others)+1)/2 + 1
	if len(tree.owners) > 0 && !slices.ContainsFunc(able, func(id string) bool { return !slices.Contains(tree.owners, id) }) {
		needed = max(needed, minMerge)
	}
	return len(able)+1 >= needed && (len(able) == len(others) || now.Sub(f.changed) >= absentTimeout), nil
}

// withRoutes returns the members whose servers accept a route.
func (m *Member) withRoutes(ctx context.Context, self string, members []string) (accepting []string) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	accepting = make([]string, len(members))
	var probes sync.WaitGroup
	for i, member := range members {
		probes.Go(func() {
			conn, err := relay.Dial(ctx, m.config.Relay, member)
			if err != nil {
				return
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if _, err = fmt.Fprintln(conn, self, probe); err == nil {
				_, err = conn.Read(make([]byte, 1)) // a server greets first
			}
			if err == nil {
				accepting[i] = member
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(accepting, func(id string) bool { return id == "" })
}
