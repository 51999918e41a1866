package conform

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// follow is one request of the program for a feed.
type follow struct {
	from  int64
	had   int64 // the program had everything up to this zxid when it asked
	skips bool  // the feed leaves out changes that the program wants and does not have
}

// feedOpener opens a feed as the program has asked for it: of all changes, or of those that an identity may read.
type feedOpener func(context.Context, sdk.Following) (sdk.Feed, error)

// skips reports whether a feed would leave out a change after had that passes its filters. Not every zxid is such a change.
// A feed that begins in the future leaves out those that are yet to come.
func skips(ctx context.Context, host sdk.Host, open feedOpener, want sdk.Following, had int64) bool {
	from := want.From
	status, err := host.Status(ctx)
	if err != nil || from <= had {
		return false
	}
	if from > status.Zxid {
		return true
	}
	want.From = had
	feed, err := open(ctx, want)
	if err != nil {
		return false // the program gets the same error
	}
	defer feed.Close()
	for got := make([]sdk.Transaction, 1); had < min(from, status.Last); had = got[0].Zxid {
		if _, err := feed.Next(ctx, got); err != nil {
			return false
		}
		if len(got[0].Changes) > 0 {
			return got[0].Zxid <= from
		}
	}
	return false
}
