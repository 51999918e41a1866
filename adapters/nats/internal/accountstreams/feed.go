package accountstreams

import (
	"context"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// streamFeed is the feed of a stream's publisher.
type streamFeed struct {
	*fanout.Feed
	last   int64         // the zxid of the last change that the stream has lacked at first
	passed *atomic.Int64 // is complete once the publisher has asked for later changes
}

// openFeed returns a feed of host that sleeps while nothing changes that some rights may read. The change log ends at the
// zxid last.
func (r *run) openFeed(ctx context.Context, host sdk.Host, want sdk.Following, rights sdk.Rights, last int64, passed *atomic.Int64) (sdk.Feed, error) {
	roots := spaces.Readable(rights)
	want.Backpressure = false // a reader must not slow down the writes of others
	open := func(_ context.Context, after int64) (sdk.Feed, error) {
		want.From = after
		return host.Follow(ctx, want)
	}
	feed, err := r.Hub.Follow(ctx, fanout.Reader{
		Open: open, After: want.From, Last: last, Roots: roots, Except: spaces.Unreadable(rights), Progress: r.Publisher.ProgressInterval,
	})
	if err != nil {
		return nil, err
	}
	return streamFeed{feed, last, passed}, nil
}

// Next implements sdk.Feed.
func (f streamFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	if f.Position() >= f.last {
		f.passed.Store(complete)
	}
	return f.Feed.Next(ctx, dst)
}
