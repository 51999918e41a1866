package kv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// transactionBatch is how many transactions the updater reads from the change log at once.
const transactionBatch = 64

// tidyInterval is how often the updater looks for old delete markers and for foreign entries.
const tidyInterval = 500 * time.Millisecond

// updater writes the nodes of a subtree, and then their changes, to a bucket. One goroutine uses it.
type updater struct {
	host       sdk.Host
	root       string
	visibility message.Visibility
	bucket     *bucket
	start      int64         // after reconcile, the bucket has all changes up to this zxid; follow advances it
	unnamed    *atomic.Int64 // the number of nodes whose keys would be too long
	log        *slog.Logger
}

// follow applies the changes after u.start until something fails. It calls started when it has opened the change log.
func (u *updater) follow(ctx context.Context, started func()) error {
	pattern := strings.TrimSuffix(u.root, "/") + "/**"
	feed, err := u.host.Follow(ctx, sdk.Following{From: u.start, Paths: []string{pattern}})
	if err != nil {
		return err
	}
	started()
	return errors.Join(u.applyFeed(ctx, feed), feed.Close())
}

// applyFeed applies the changes of a feed, and tidies the bucket in between.
func (u *updater) applyFeed(ctx context.Context, feed sdk.Feed) error {
	reading, stop := context.WithCancelCause(ctx)
	batches := make(chan []sdk.Transaction)
	var reader sync.WaitGroup
	reader.Go(func() { stop(readFeed(reading, feed, batches)) }) // ends with reading
	defer reader.Wait()
	defer stop(nil)
	tick := time.NewTicker(tidyInterval)
	defer tick.Stop()
	for {
		var err error
		select {
		case txns := <-batches:
			err = u.applyAll(ctx, txns)
		case now := <-tick.C:
			u.bucket.purgeMarkers(ctx, now)
			err = u.repair(ctx)
		case <-reading.Done():
			err = context.Cause(reading)
		}
		if err != nil {
			return err
		}
	}
}

// readFeed sends the transactions of a feed to batches, until the feed fails or ctx ends.
func readFeed(ctx context.Context, feed sdk.Feed, batches chan<- []sdk.Transaction) error {
	txns := make([]sdk.Transaction, transactionBatch)
	for {
		n, err := feed.Next(ctx, txns)
		select {
		case batches <- slices.Clone(txns[:n]):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		clear(txns[:n])
	}
}

func (u *updater) applyAll(ctx context.Context, txns []sdk.Transaction) error {
	for _, txn := range txns {
		for i := range txn.Changes {
			if err := u.apply(ctx, txn.Zxid, &txn.Changes[i]); err != nil {
				return err
			}
		}
		u.start = txn.Zxid
	}
	return nil
}

// apply writes one change to the bucket.
func (u *updater) apply(ctx context.Context, zxid int64, c *sdk.Change) error {
	if !sdk.Below(c.Path, u.root) || c.Path == u.root {
		return nil
	}
	key, ok := keyOf(u.root, c.Path)
	switch {
	case c.Kind == sdk.ACLChanged:
		if !ok || u.visibility == message.ShowAll {
			return nil
		}
		return u.applyACL(ctx, key, zxid, c)
	case ok && c.Kind == sdk.Deleted:
		return u.bucket.remove(ctx, key, zxid)
	case ok && !u.visibility.Shows(!c.Private):
		if !u.bucket.entries[key].exists {
			return nil
		}
		return u.bucket.remove(ctx, key, zxid)
	case ok:
		return u.bucket.put(ctx, key, c.Data, zxid)
	case c.Kind == sdk.Created:
		u.unnamed.Add(1)
		u.log.Debug("a node has no key in the bucket: its path is too long", "bucket", u.bucket.name, "path", c.Path)
	case c.Kind == sdk.Deleted:
		u.unnamed.Store(max(u.unnamed.Load()-1, 0))
	}
	return nil
}

// applyACL removes the key of a node that has become private, and writes the key of one that is public.
func (u *updater) applyACL(ctx context.Context, key string, zxid int64, c *sdk.Change) error {
	if !u.visibility.Shows(!c.Private) {
		return u.bucket.remove(ctx, key, zxid)
	}
	node, at, err := readNode(ctx, u.host, c.Path)
	if err != nil || node == nil || !u.visibility.Shows(!node.Private) {
		return err // a later change says what has become of the node
	}
	return u.bucket.put(ctx, key, node.Data, at)
}

// readNode returns the current state of a node and the current zxid. The node is nil if it does not exist, or if the adapter
// may not read it.
func readNode(ctx context.Context, host sdk.Host, path string) (*sdk.Change, int64, error) {
	snapshot, err := host.Snapshot(ctx, path)
	switch {
	case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeNoAuth):
		return nil, 0, nil
	case err != nil:
		return nil, 0, fmt.Errorf("snapshot: %w", err)
	}
	node := make([]sdk.Change, 1)
	n, err := snapshot.Next(ctx, node)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err = errors.Join(err, snapshot.Close()); err != nil || n == 0 || node[0].Path != path {
		return nil, 0, err
	}
	return &node[0], snapshot.Zxid(), nil
}
