package backlog

import (
	"context"
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// minSkip is the number of zxids that cost more to read than a new feed costs.
const minSkip = 4096

// skip is a long run of transactions without a change for the stream.
type skip struct{ after, until int64 }

// readSkipping passes the wanted transactions after a zxid to visit. A fill reads its backlog several times, and most of
// the change log can belong to other teams. So for an account it reads the long runs of their changes only once.
func (b *backlog) readSkipping(ctx context.Context, after int64, visit func(*sdk.Transaction) error) error {
	if b.Account == nil {
		return b.read(ctx, b.following(after), transactionBatch, visit)
	}
	changed, end := after, min(b.Until, b.end)
	note := func(until int64) {
		if until-changed > minSkip {
			b.skips = append(b.skips, skip{changed, until})
		}
	}
	for reached := after; after < end; after = reached {
		next := b.nextSkip(after)
		if next.after <= after {
			reached = next.until
			continue
		}
		reached = end
		err := b.read(ctx, b.following(after), transactionBatch, func(txn *sdk.Transaction) error {
			if txn.Zxid > end {
				return errEnough
			}
			if len(txn.Changes) > 0 {
				note(txn.Zxid - 1)
				changed = txn.Zxid
			}
			err := visit(txn)
			if err == nil && txn.Zxid >= next.after {
				reached, err = txn.Zxid, errEnough
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	note(end)
	return nil
}

// nextSkip returns the first known run that ends after a zxid. If there is none, its run begins after all zxids.
func (b *backlog) nextSkip(zxid int64) skip {
	next := skip{after: math.MaxInt64}
	for _, s := range b.skips {
		if s.until > zxid && s.after < next.after {
			next = s
		}
	}
	return next
}
