package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// nodeBatch is how many nodes of a snapshot are read at once. Each may have a megabyte.
const nodeBatch = 16

// bridgeGap handles a change log that starts after floor, later than the follower's position. It prefers a
// consistent snapshot from the core. Otherwise it publishes a gap up to floor, and announces a snapshot if
// finishSnapshot can walk the tree.
func (f *follower) bridgeGap(ctx context.Context, floor int64) error {
	if after := f.position.ResumeAfter(); floor <= after {
		return fmt.Errorf("the change log begins after zxid %#x, but does not continue after zxid %#x", floor, after)
	}
	if f.term != nil {
		if err := cmp.Or(f.awaitStored(ctx), f.term.AvoidGap(ctx, f.position.ResumeAfter(), floor)); err != nil {
			return err
		}
	}
	f.findAudience(ctx)
	if done, err := f.tryCoreSnapshot(ctx); done || err != nil {
		return err
	}
	session, err := f.openReader(ctx)
	if err != nil {
		return err
	}
	if session != nil {
		defer session.Close(ctx)
	}
	return f.publishGap(ctx, floor, session != nil)
}

// findAudience reads the audience once for each gap. A failure does not stop the follower, because a subscriber can cause
// one, for example by using up the stream's consumers.
func (f *follower) findAudience(ctx context.Context) {
	if f.audience != nil {
		return
	}
	f.audience = &audience{}
	if f.readAudience == nil {
		return
	}
	err := f.awaitStored(ctx)
	if err == nil {
		*f.audience, err = f.readAudience(ctx, f.Snapshots && f.Filter.Passes(sdk.Deleted) || f.Login.erases())
	}
	if err != nil && ctx.Err() == nil {
		f.Log.Warn("subscribers whose filter does not match the gap's subject may not learn of the gap", "error", err)
	}
}

// awaitStored waits until the stream has all messages that were sent. If one fails, the sink ends ctx.
func (f *follower) awaitStored(ctx context.Context) error {
	if err := f.sink.checkpoint(ctx, f.position); err != nil {
		return err
	}
	for f.counters.acked.Load() < f.counters.sent.Load() {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// publishGap publishes a gap from the follower's position to zxid, and repeats it for the filters of the consumers.
// It notes a loss for the consumers that receive no gap.
func (f *follower) publishGap(ctx context.Context, zxid int64, withSnapshot bool) error {
	f.counters.gaps.Add(1)
	f.Log.Warn("changes are missing in the stream: the change log no longer has them", "after", fmt.Sprintf("%#x", f.position.Zxid), "to", fmt.Sprintf("%#x", zxid), "snapshot", withSnapshot)
	if f.position.Zxid != 0 { // the first gap of a stream is no loss for a new consumer
		f.noteUntold(ctx)
	}
	return f.sendGap(ctx, zxid, withSnapshot)
}

// sendGap sends the message for a gap up to zxid, and continues after it.
func (f *follower) sendGap(ctx context.Context, zxid int64, withSnapshot bool) error {
	if err := f.send(f.Format.Gap(f.position.Zxid, zxid, withSnapshot), 0); err != nil {
		return err
	}
	if err := f.repeatGap(f.position.Zxid, zxid, withSnapshot); err != nil {
		return err
	}
	f.position = message.After(zxid)
	f.position.InSnapshot, f.hasSkipped = withSnapshot, !withSnapshot
	return f.sink.checkpoint(ctx, f.position)
}

// repeatGap publishes a gap on each subject of the audience, unless this attempt has done so. The copies come before the
// snapshot's nodes, so a subscriber that receives several of them and starts anew at each loses nothing.
func (f *follower) repeatGap(from, to int64, withSnapshot bool) error {
	if f.audience.told == to {
		return nil
	}
	for _, subject := range f.audience.subjects {
		if err := f.send(f.Format.FilteredGap(subject, from, to, withSnapshot), 0); err != nil {
			return err
		}
	}
	f.audience.told = to
	return nil
}

// finishSnapshot publishes the snapshot that a gap has announced, if there is one. If the publisher may no longer read the
// tree, it publishes only the end marker, which says that all nodes are missing.
func (f *follower) finishSnapshot(ctx context.Context) error {
	if !f.position.InSnapshot {
		return nil
	}
	f.findAudience(ctx)
	// The attempt that published the gap may have ended before its copies. The start of the gap is no longer known.
	if err := f.repeatGap(0, f.position.Zxid, true); err != nil {
		return err
	}
	if done, err := f.tryCoreSnapshot(ctx); done || err != nil {
		return err
	}
	session, err := f.openReader(ctx)
	switch {
	case err != nil:
		return err
	case session == nil:
		f.position.InSnapshot = false
		return f.send(f.Format.SnapshotEnd(f.position.Zxid, -1), 0)
	}
	defer session.Close(ctx)
	return f.publishWalk(ctx, session)
}

// tryCoreSnapshot asks the core for a consistent snapshot, and publishes a gap up to its zxid and then its nodes. The
// changes that follow neither repeat nor miss anything. Done is false if the core provides no snapshot.
func (f *follower) tryCoreSnapshot(ctx context.Context) (done bool, err error) {
	snapshot, err := f.openSnapshot(ctx)
	if snapshot == nil {
		return false, err
	}
	if !f.position.InSnapshot || snapshot.Zxid() > f.position.Zxid { // otherwise the stream already has this gap
		err = f.publishGap(ctx, snapshot.Zxid(), true)
	}
	if err == nil {
		err = f.publishSnapshot(ctx, snapshot)
	}
	return true, errors.Join(err, snapshot.Close())
}

// openSnapshot returns a consistent snapshot that is not older than the stream, or nil if the core provides none.
func (f *follower) openSnapshot(ctx context.Context) (sdk.Snapshot, error) {
	if !f.Snapshots {
		return nil, nil
	}
	snapshot, err := f.Host.Snapshot(ctx, f.Filter.Root())
	if errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	if snapshot.Zxid() < f.position.Zxid {
		return nil, errors.Join(fmt.Errorf("the snapshot ends with zxid %#x, and the stream with %#x: this server has not caught up yet",
			snapshot.Zxid(), f.position.Zxid), snapshot.Close())
	}
	return closedOnce{snapshot, sync.OnceValue(snapshot.Close)}, nil
}

// closedOnce is a snapshot that may be closed twice.
type closedOnce struct {
	sdk.Snapshot
	close func() error
}

// Close implements sdk.Snapshot.
func (s closedOnce) Close() error { return s.close() }

// publishSnapshot publishes the nodes of a snapshot from the core, and the end marker.
func (f *follower) publishSnapshot(ctx context.Context, snapshot sdk.Snapshot) error {
	if err := f.completeAudience(ctx); err != nil {
		return err
	}
	err := readSnapshot(ctx, snapshot, func(node *sdk.Change) error {
		return f.publishNode(ctx, node.Path, func(format message.Format) *message.Message { return format.SnapshotNode(snapshot.Zxid(), node) })
	})
	if err != nil {
		return err
	}
	return f.endSnapshot(ctx, 0)
}

// readSnapshot visits each node of a snapshot.
func readSnapshot(ctx context.Context, snapshot sdk.Snapshot, visit func(*sdk.Change) error) error {
	nodes := make([]sdk.Change, nodeBatch)
	for {
		n, err := snapshot.Next(ctx, nodes)
		for i := range n {
			if err := visit(&nodes[i]); err != nil {
				return err
			}
		}
		clear(nodes[:n])
		switch {
		case errors.Is(err, io.EOF):
			_ = snapshot.Close() // the deletions can take long, and others wait for its place; the caller's Close has the error
			return nil
		case err != nil:
			return fmt.Errorf("snapshot: %w", err)
		}
	}
}

// publishNode publishes a node of a snapshot if it passes the filter. If no message can hold it, it publishes a
// marker instead.
func (f *follower) publishNode(ctx context.Context, path string, newMessage func(message.Format) *message.Message) error {
	delete(f.audience.nodes, path)
	if !f.Filter.Includes(path) {
		return nil
	}
	msg := f.build(ctx, newMessage)
	if size, fits := f.Format.Fits(msg); !fits {
		f.counters.skipped.Add(1)
		f.Log.Warn("a node is larger than NATS accepts, and is missing in the snapshot: raise max_payload of the NATS server, or max_msg_size of the stream",
			"path", path, "bytes", size, "limit", f.Format.MaxPayload)
		msg = f.Format.SkippedNode(f.position.Zxid, size)
	}
	if err := f.watchLaggards(ctx, msg.Bytes()); err != nil {
		return err
	}
	return f.send(msg, 0)
}

// publishGone publishes a deletion for each node that the stream shows as existing and the snapshot has not named, children
// before their parents.
func (f *follower) publishGone(ctx context.Context) error {
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(f.audience.nodes))) {
		if err := f.erase(ctx, path, true); err != nil { // the gap may hide that its ACL has changed
			return err
		}
		msg := f.Format.GoneNode(f.position.Zxid, path)
		if _, fits := f.Format.Fits(msg); !fits || !f.Filter.Includes(path) || !f.Filter.Passes(sdk.Deleted) {
			continue
		}
		if err := f.send(msg, 0); err != nil {
			return err
		}
	}
	return nil
}

// endSnapshot publishes the deletions and then the end marker, with the number of nodes that the publisher could not read.
func (f *follower) endSnapshot(ctx context.Context, unreadable int) error {
	if err := f.publishGone(ctx); err != nil {
		return err
	}
	f.counters.snapshots.Add(1)
	f.position = message.After(f.position.Zxid)
	if err := f.send(f.Format.SnapshotEnd(f.position.Zxid, unreadable), 0); err != nil {
		return err
	}
	return f.tellLaggards(ctx) // a large snapshot pushes out its own gap
}
