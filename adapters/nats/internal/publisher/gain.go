package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// Gain is the set of nodes that have become readable for a stream.
type Gain interface {
	// Includes reports whether a node has become readable.
	Includes(path string) bool
	// Overlaps reports whether a node at or below root may have become readable.
	Overlaps(root string) bool
	// OnlyRemovedSpaces reports whether the whole gain comes from the removal of other teams' spaces.
	OnlyRemovedSpaces() bool
}

// publishGain publishes a gap, and those nodes of a snapshot that have become readable. The gap announces no snapshot,
// and no end marker follows, because a reader would then drop all other nodes from its copy. The removal of another
// team's space gives no gap if the consumers ask only for other subtrees. Any other gain does, because the team may be about
// to declare a consumer for the new nodes.
func (f *follower) publishGain(ctx context.Context, snapshot sdk.Snapshot, gain Gain) error {
	if err := f.completeAudience(ctx); err != nil {
		return err
	}
	maps.DeleteFunc(f.audience.nodes, func(path string, _ struct{}) bool { return !gain.Includes(path) })
	f.audience.subjects = slices.DeleteFunc(f.audience.subjects, func(subject string) bool {
		return !gain.Overlaps(message.GapRoot(f.Format.Prefix, subject))
	})
	roots := f.audience.roots
	if gain.OnlyRemovedSpaces() && len(roots) > 0 && len(f.audience.subjects) == 0 && !slices.ContainsFunc(roots, gain.Overlaps) {
		f.position = message.After(snapshot.Zxid())
	} else {
		f.counters.gaps.Add(1)
		f.Log.Info("the stream may read more nodes: it gets a gap and those nodes", "to", fmt.Sprintf("%#x", snapshot.Zxid()))
		f.position.Zxid = 0
		if err := f.sendGap(ctx, snapshot.Zxid(), false); err != nil {
			return err
		}
	}
	err := readSnapshot(ctx, snapshot, func(node *sdk.Change) error {
		if !gain.Includes(node.Path) {
			return nil
		}
		return f.publishNode(ctx, node.Path, func(format message.Format) *message.Message { return format.AddedNode(snapshot.Zxid(), node) })
	})
	if err == nil {
		err = f.publishGone(ctx)
	}
	if err != nil {
		return err
	}
	return f.send(f.Format.Progress(snapshot.Zxid()), 0) // so the next publisher sees no unfinished snapshot
}
