package views

import (
	"context"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// publishedNodes returns a host whose feeds and snapshots show what the publisher shows. Who is nil without a token.
func publishedNodes(c SharedConfig, who []sdk.Identity) sdk.Host {
	if who == nil {
		return spaces.Hide(wholeHost{c.Host})
	}
	return trimmedHost{Host: nodesOf(c.Host, who), trim: c.Trim}
}

// nodesOf returns a host whose feeds and snapshots show what a login may read.
func nodesOf(host sdk.Host, who []sdk.Identity) sdk.Host {
	return spaces.As(host, func(context.Context) ([]sdk.Identity, error) { return who, nil })
}

// trimmedHost is a host whose feeds pass each transaction through a function.
type trimmedHost struct {
	sdk.Host
	trim func(*sdk.Transaction)
}

// Follow implements sdk.Host.
func (h trimmedHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return trimmedFeed{feed, h.trim}, nil
}

type trimmedFeed struct {
	sdk.Feed
	trim func(*sdk.Transaction)
}

// Next implements sdk.Feed.
func (f trimmedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for i := range n {
		f.trim(&dst[i])
	}
	return n, err
}

// wholeHost is a host whose feeds obey sdk.Following.WholeBelow without a login. A subtree can become a space and public
// again between two requests of a copy. The copy's digest is then as before, but the changes of that time stay hidden.
type wholeHost struct{ sdk.Host }

// Follow implements sdk.Host.
func (h wholeHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	if err != nil || want.WholeBelow == "" {
		return feed, err
	}
	return &wholeFeed{Feed: feed, host: h.Host, root: want.WholeBelow}, nil
}

// wholeFeed ends with a gap at a change below its root that belongs to a removed space. It serves one request.
type wholeFeed struct {
	sdk.Feed
	host   sdk.Host
	root   string
	public sdk.Rights // of clients without a login; it has the version 0 until a change needs it
}

// Next implements sdk.Feed.
func (f *wholeFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for i := range n {
		if err := f.check(ctx, &dst[i]); err != nil {
			return i, err
		}
	}
	return n, err
}

// check returns a *sdk.CompactedError if a transaction has a hidden change of a node that is public now.
func (f *wholeFeed) check(ctx context.Context, txn *sdk.Transaction) (err error) {
	for i := range txn.Changes {
		change := &txn.Changes[i]
		if !change.InSpace || !sdk.Below(change.Path, f.root) {
			continue
		}
		if f.public.Version == 0 {
			f.public, err = f.host.AwaitRights(ctx, nil, 0)
		}
		if err != nil {
			return err
		}
		if f.public.At(change.Path)&sdk.PermRead != 0 {
			return &sdk.CompactedError{Floor: txn.Zxid}
		}
	}
	return nil
}
