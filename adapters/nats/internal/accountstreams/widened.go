package accountstreams

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// fenceIfWidened has the members check their logins if the stream has gained nodes since a version. Call it after reading
// the rights of an attempt, and before storing their version.
func (f *feeder) fenceIfWidened(ctx context.Context, stored rights.Version) error {
	all, err := f.Host.AwaitStreams(ctx, 0)
	widened := func(s sdk.Stream) bool { return s.ID == f.account.ID && s.Widened > max(stored.Zxid, s.ID) }
	if err != nil || !slices.ContainsFunc(all.List, widened) {
		return err
	}
	if f.Cluster == nil {
		f.Fence.Check()
		return nil
	}
	err = f.Cluster.Fence(ctx, f.account)
	if err != nil {
		return fmt.Errorf("tell the members of its wider rights: %w", err)
	}
	return nil
}

// checkRights returns errScopeChanged unless the stream has the rights of the attempt. The core reads with the present
// rights, so a read can return a new node before the feeder has heard of them.
func (h streamHost) checkRights(ctx context.Context) error {
	now, err := h.feeder.Host.AwaitRights(ctx, h.feeder.reader, 0)
	switch {
	case err != nil:
		return err
	case now.Version != h.applied.Paths.Version:
		return errScopeChanged
	case now.Changes == h.changes.Load():
		return nil
	}
	err = h.feeder.checkHistory(ctx, h.applied) // a right may have been missing only during the read
	if err == nil {
		h.changes.Store(now.Changes)
	}
	return err
}

// checkHistory returns errScopeChanged if an event after a record calls for a gap.
func (f *feeder) checkHistory(ctx context.Context, r rights.Record) error {
	all, err := f.Host.AwaitStreams(ctx, 0)
	if err == nil && rights.Decide(r.Version, nil, rights.OfAccount(all, f.account.ID, r.Paths)).Gap {
		return errScopeChanged
	}
	return err
}

// Follow implements sdk.Host.
func (h streamHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if len(want.Paths) == 0 { // so the core need not check the rights for the changes of other teams
		want.Paths = fanout.Patterns(spaces.Readable(h.applied.Paths))
	}
	feed, err := h.Host.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return checkedFeed{feed, func() error { return h.checkRights(ctx) }}, nil
}

// checkedFeed returns only changes that were read with the rights of the attempt.
type checkedFeed struct {
	sdk.Feed
	check func() error // outlasts the context of one Next, whose end must not lose a batch
}

// Next implements sdk.Feed.
func (f checkedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if n == 0 { // a batch without changes needs the check too, because a lost right may have hidden them
		return n, err
	}
	outdated := f.check()
	if outdated != nil {
		return 0, outdated
	}
	return n, err
}
