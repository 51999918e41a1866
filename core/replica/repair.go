package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// A node whose state differs from that of the others copies a snapshot of the leader to its own disk, loads it, and applies
// the entries behind it from its own log. Raft does not take part: it would delete the log of the follower to which it sends
// a snapshot, and with it entries that this node has acknowledged.

// retryRepair is the pause between two attempts to copy the state.
const retryRepair = time.Second

// copier copies the state of the leader to this node. On the leader it serves the copiers of the others.
type copier struct {
	raftlog    *raftlog.Logger
	raft       *raftNode
	port       *peer.Port
	transport  *peer.Transport
	store      *disk.Store
	fsm        *fsm
	space      *space
	leadership *leadership

	wanted signal // the state is wrong
}

// run replaces the state whenever the node has halted because of it, until ctx ends.
func (c *copier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wanted:
		}
		for errors.Is(c.fsm.halt.err(), ErrStateDiffers) {
			err := c.copyState(ctx, math.MaxInt64)
			if err == nil {
				break
			}
			c.raftlog.WarnSometimes("repair", "this node has not copied the data of the leader yet", "error", err)
			if !sleep.For(ctx, retryRepair) {
				return
			}
		}
	}
}

// copyState copies a snapshot of the leader that has at most so many bytes, and loads it.
func (c *copier) copyState(ctx context.Context, bytes int64) error {
	addr, id := c.raft.LeaderWithID()
	if id == "" || string(id) == c.raft.id {
		return peer.ErrNoLeader
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	meta, content, err := c.askForSnapshot(ctx, giveUp, cluster.Member{ID: string(id), Addr: string(addr)})
	if err != nil {
		return err
	}
	defer content.Close()
	if meta.Size > bytes {
		return fmt.Errorf("the snapshot of %s has %d bytes, more than %d", id, meta.Size, bytes)
	}
	if err := c.space.checkSnapshotFits(meta.Size); err != nil {
		return err
	}
	if err := c.storeSnapshot(meta, content); err != nil {
		return fmt.Errorf("copy the snapshot of %s: %w", id, err)
	}
	return c.fsm.reload(c.store.Snapshots(), meta.Index, c.store.GetLog)
}

// askForSnapshot waits until the leader begins to send. The leader writes the snapshot first, which can take minutes, so
// only the end of its heartbeats shows that it has fallen silent. A goroutine watches for that, and ends with the call.
func (c *copier) askForSnapshot(ctx context.Context, giveUp func(), leader cluster.Member) (*raft.SnapshotMeta, io.ReadCloser, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() {
		for sleep.For(waiting, watchInterval) {
			if _, id := c.raft.LeaderWithID(); string(id) != leader.ID {
				giveUp()
			}
		}
	})
	return c.port.SnapshotOf(ctx, leader)
}

// storeSnapshot adds a snapshot to those on disk. A restart loads it from there.
func (c *copier) storeSnapshot(meta *raft.SnapshotMeta, content io.Reader) error {
	sink, err := c.store.Snapshots().Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, c.transport)
	if err != nil {
		return err
	}
	if _, err := io.CopyN(sink, content, meta.Size); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// reload loads the newest snapshot, which has the given index, and applies the entries behind it that raft has passed on
// already.
func (f *fsm) reload(snapshots raft.SnapshotStore, index uint64, read func(index uint64, entry *raft.Log) error) error {
	f.halt.mu.Lock()
	defer f.halt.mu.Unlock()
	list, err := snapshots.List()
	if err != nil || len(list) == 0 || list[0].Index != index {
		return errors.Join(fmt.Errorf("the newest snapshot does not have the index %d", index), err)
	}
	_, snapshot, err := snapshots.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	if err := f.restore(snapshot); err != nil {
		return err
	}
	f.halt.covered = index
	f.halt.set(nil)
	return f.replay(index+1, read)
}

// replay applies the entries from an index on that raft has passed on already. halt.mu is held.
func (f *fsm) replay(from uint64, read func(index uint64, entry *raft.Log) error) error {
	for next := from; next <= f.halt.last && f.halt.err() == nil; next++ {
		entry := new(raft.Log)
		if err := read(next, entry); err != nil {
			err = fmt.Errorf("%w: entry %d: %w", ErrStateDiffers, next, err)
			f.halt.set(err)
			return err
		}
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			f.applyAll([]*raft.Log{entry})
		}
	}
	return f.halt.err()
}

// serveSnapshot answers a node that asks for a snapshot.
func (c *copier) serveSnapshot(r *peer.SnapshotRequest) {
	if err := c.sendSnapshot(r); err != nil {
		c.raftlog.Logger.Warn("a node asked for a snapshot and did not get it", "from", r.From(), "error", err)
	}
}

// sendSnapshot writes a snapshot on the leader, and sends it to a node whose state is wrong.
func (c *copier) sendSnapshot(to *peer.SnapshotRequest) error {
	if !c.leadership.leads() {
		return peer.ErrNoLeader
	}
	if err := c.raft.writeSnapshot(); err != nil {
		return err
	}
	list, err := c.store.Snapshots().List()
	if err != nil || len(list) == 0 {
		return errors.Join(errors.New("there is no snapshot"), err)
	}
	meta, content, err := c.store.Snapshots().Open(list[0].ID)
	if err != nil {
		return err
	}
	defer content.Close()
	return to.Send(meta, content)
}
