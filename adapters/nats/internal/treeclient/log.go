package treeclient

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// logBatch is how many transactions ReadLog reads at once.
const logBatch = 64

// ReadLog passes the wanted transactions of the change log to visit, up to the zxid until or until visit returns false. The
// change log must already have a transaction at or after until.
func ReadLog(ctx context.Context, host sdk.Host, want sdk.Following, until int64, visit func(*sdk.Transaction) bool) (err error) {
	if want.From >= until {
		return nil
	}
	feed, err := host.Follow(ctx, want)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, feed.Close()) }()
	txns := make([]sdk.Transaction, logBatch)
	for {
		n, err := feed.Next(ctx, txns)
		for i := range n {
			if txn := &txns[i]; txn.Zxid > until || !visit(txn) || txn.Zxid == until {
				return nil
			}
		}
		if err != nil {
			return err
		}
	}
}
