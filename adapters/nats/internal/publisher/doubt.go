package publisher

import (
	"context"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// doubt covers changes whose messages were either lost or purged. The follower publishes them again, so that no subscriber
// misses one, but only with data that the node still has. The zero value covers nothing.
type doubt struct {
	until   int64            // the zxid of the last covered change
	written map[string]int64 // by path: the zxid of the covered change that wrote a node's present data
}

// readDoubt returns the doubt for the changes after the zxid from, up to until. The change log ends with the zxid end.
func readDoubt(ctx context.Context, host sdk.Host, from, until, end int64) (doubt, error) {
	d := doubt{until: until, written: map[string]int64{}}
	err := treeclient.ReadLog(ctx, host, sdk.Following{From: from}, end, func(txn *sdk.Transaction) bool {
		for _, c := range txn.Changes {
			switch {
			case c.Kind == sdk.ACLChanged:
			case c.Kind == sdk.Deleted || txn.Zxid > until:
				delete(d.written, c.Path)
			default:
				d.written[strings.Clone(c.Path)] = txn.Zxid // the path may be part of a large block
			}
		}
		return true
	})
	return d, err
}

// redact returns a copy of a covered transaction, and the visibility with which it shows no outdated data.
func (d doubt) redact(txn sdk.Transaction, v message.Visibility) (*sdk.Transaction, message.Visibility) {
	txn.Changes = slices.Clone(txn.Changes)
	rewritten := map[string]bool{} // by a later change of this transaction
	for i := range slices.Backward(txn.Changes) {
		c := &txn.Changes[i]
		outdated := d.written[c.Path] != txn.Zxid || rewritten[c.Path]
		rewritten[c.Path] = rewritten[c.Path] || c.Kind != sdk.ACLChanged
		c.Private, c.Previous = outdated || !v.Shows(!c.Private), nil
	}
	return &txn, message.ShowPublic
}
