package eraser

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// Closings knows which nodes have become private, and when. It serves a stream that is filled from the change log, which
// itself hides the earlier data of a node only from those who read it after the closing.
type Closings struct {
	read int64            // it has read the change log up to this zxid
	last map[string]int64 // by path: the zxid of the last closing
}

// NewClosings returns the Closings for the changes after a zxid. It has read none yet.
func NewClosings(after int64) *Closings { return &Closings{read: after, last: map[string]int64{}} }

// Read reads the change log up to its present end, and returns the paths of the new closings.
func (c *Closings) Read(ctx context.Context, host sdk.Host) (paths []string, err error) {
	err = readClosings(ctx, host, &c.read, func(found closing) bool {
		c.last[found.path], paths = found.zxid, append(paths, found.path)
		return true
	})
	slices.Sort(paths)
	return slices.Compact(paths), err
}

// Withhold marks a transaction's changes as private if their node has become private in it or later. It marks a copy of the
// list, because the host shares it.
func (c *Closings) Withhold(txn *sdk.Transaction) {
	for i, copied := 0, false; i < len(txn.Changes); i++ {
		if change := &txn.Changes[i]; change.Private || c.last[change.Path] < txn.Zxid {
			continue
		}
		if !copied {
			txn.Changes, copied = slices.Clone(txn.Changes), true
		}
		txn.Changes[i].Private = true
	}
}

// Erase purges from a stream the data that some nodes had before their last closing.
func (c *Closings) Erase(ctx context.Context, from jetstream.Stream, prefix string, paths []string) error {
	for _, path := range paths {
		if err := Erase(ctx, from, prefix, path, c.last[path]); err != nil {
			return err
		}
	}
	return nil
}

// readClosings passes the closings after the zxid *read to visit, up to the end of the change log, and advances *read. If
// visit returns false, it stops after that transaction.
func readClosings(ctx context.Context, host sdk.Host, read *int64, visit func(closing) bool) error {
	status, err := host.Status(ctx)
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	want := sdk.Following{From: *read, Kinds: []sdk.ChangeKind{sdk.ACLChanged}}
	more := true
	err = treeclient.ReadLog(ctx, host, want, status.Last, func(txn *sdk.Transaction) bool {
		for _, change := range txn.Changes {
			if change.Private {
				more = visit(closing{strings.Clone(change.Path), txn.Zxid}) // the path would keep a block of the log in memory
			}
		}
		*read = txn.Zxid
		return more
	})
	if err == nil && more {
		*read = max(*read, status.Last)
	}
	return err
}
