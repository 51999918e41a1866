package publisher

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// removal describes the messages that are missing at the end of a stream whose last sequence number still counts them.
// Either an operator has purged them, or a power cut has left nats-server an index that is newer than its messages.
type removal struct {
	count  uint64
	purged bool // certainly; otherwise they may have been lost
}

// removalAt returns the removal that the follower must handle at the end of a stream.
func removalAt(end tail, t Target, filter Filter) removal {
	if !t.Shared {
		// Only the eraser purges an embedded stream, and the message of the new ACL follows what it purges.
		if filter.Passes(sdk.ACLChanged) {
			return removal{}
		}
		return removal{count: end.removed}
	}
	info := t.Stream.CachedInfo()
	sameRun := (info.Cluster == nil || info.Cluster.Name == "") && strings.HasSuffix(end.id, serverMark(t))
	everything := end.position == message.Position{}
	return removal{count: end.removed, purged: sameRun || everything || info.Config.Replicas > 1}
}

// serverMark returns the end of the connected NATS server's id, which is random and changes at each start. The appender ends
// its salt with it. So the last message tells whether the server has run ever since, and therefore has lost nothing.
func serverMark(t Target) string {
	const length = 6
	id := strings.Repeat("0", length) + t.Conn.ConnectedServerId()
	return id[len(id)-length:]
}

// handleRemoval keeps the follower from publishing removed data again. The removed messages held at most the next r.count
// changes. If they were purged, a gap replaces these changes; no snapshot follows, because that would bring back the data
// of the nodes that still exist. Otherwise the follower repeats them under a doubt.
func (f *follower) handleRemoval(ctx context.Context, r removal) error {
	if r.count == 0 {
		return nil
	}
	status, err := f.Host.Status(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("status: %w", err)
	case !status.Serving:
		return errors.New("the last messages of the stream were removed, and this server cannot tell which: it has not caught up yet")
	}
	last, err := f.lastRemoved(ctx, r.count, status.Last)
	switch {
	case errors.Is(err, sdk.ErrCompacted): // changes may really be missing, and any that the log has may have been removed
		f.findAudience(ctx)
		f.noteUntold(ctx) // publishGap takes an emptied stream for a new stream
		if done, err := f.tryCoreSnapshot(ctx); done || err != nil {
			return err
		}
		return f.publishGap(ctx, status.Last, f.Snapshots)
	case err != nil || last == 0:
		return err
	case !r.purged:
		f.Log.Warn("the last messages of the stream were lost or purged: they are published again, without data that has changed since",
			"after", fmt.Sprintf("%#x", f.position.Zxid), "to", fmt.Sprintf("%#x", last))
		f.doubt, err = readDoubt(ctx, f.Host, f.position.ResumeAfter(), last, status.Last)
		return err
	}
	f.Log.Info("the last messages of the stream were purged: a gap replaces them", "after", fmt.Sprintf("%#x", f.position.Zxid), "to", fmt.Sprintf("%#x", last))
	f.findAudience(ctx)
	f.noteUntold(ctx)
	return f.sendGap(ctx, last, f.position.InSnapshot)
}

// lastRemoved returns the zxid of the nth change after the follower's position, or of the last one up to the zxid until.
func (f *follower) lastRemoved(ctx context.Context, n uint64, until int64) (last int64, err error) {
	err = treeclient.ReadLog(ctx, f.Host, f.Filter.Following(f.position.ResumeAfter()), until, func(txn *sdk.Transaction) bool {
		f.Filter.Trim(txn)
		changes := len(txn.Changes)
		if txn.Zxid == f.position.Zxid {
			changes -= f.position.Index + 1
		}
		if changes > 0 {
			last, n = txn.Zxid, n-min(n, uint64(changes))
		}
		return n > 0
	})
	return last, err
}
