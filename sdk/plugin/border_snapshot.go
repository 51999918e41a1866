package plugin

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// snapshot sends a part of the tree to the plugin; io.EOF ends it. A plugin that does not take holds up nothing but its
// own snapshot.
func (b *border) snapshot(ctx context.Context, s *served, path string, reader *pluginpb.Reader) error {
	snapshot, err := b.openSnapshot(ctx, path, reader)
	if err != nil {
		return err
	}
	b.traffic.snapshots.Add(1)
	defer b.traffic.snapshots.Add(-1)
	begun := &pluginpb.Snapshotted{Zxid: snapshot.Zxid(), ForReader: reader != nil}
	err = b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Snapshotted{Snapshotted: begun}})
	if err == nil {
		err = forwardAll(ctx, b, s, snapshot.Next, cargo[sdk.Change]{changeSize, encodeChanges, func(int, []sdk.Change) {}})
	}
	return errors.Join(err, snapshot.Close())
}

func (b *border) openSnapshot(ctx context.Context, path string, reader *pluginpb.Reader) (sdk.Snapshot, error) {
	if reader == nil {
		return b.host.Snapshot(ctx, path)
	}
	return b.host.SnapshotAs(ctx, each(reader.GetIdentities(), identityOf), path)
}

func encodeChanges(id uint64, list []sdk.Change) ([]byte, error) {
	return encode(&pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Changes{Changes: &pluginpb.Changes{Changes: each(list, change)}}})
}
