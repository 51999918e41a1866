package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A node that is short of disk space or memory pauses when its owner says so: it neither serves nor leads, and it keeps its
// vote. See "A member without room pauses" in DESIGN.md.

// Pause says how a node protects itself from a shortage. The zero value means that it needs no protection.
type Pause struct {
	Why      Trouble // LittleSpace, LittleMemory, or "" if the node has room for the data of the cluster
	Spare    bool    // the others are a majority without this node, so it may refuse entries and snapshots
	Overfull bool    // the state of this node takes too much memory to apply another entry

	// Bytes of data at this node and at the others; 0: not known.
	OwnData, ClusterData int64
}

// ErrNoMemory is returned by Machine.Restore for a snapshot that does not fit into memory. The state is as it was. The node
// keeps the snapshot on its disk, and halts until it has memory for the data.
var ErrNoMemory = errors.New("this server has no memory for the data of the cluster")

const (
	pauseInterval = 250 * time.Millisecond
	resumeDelay   = 2 * time.Second // before each attempt to load the data, so that the node's owner has heard from the others
	tooLargeDelay = time.Minute     // after the leader's snapshot did not fit
)

// pauser halts a node that has no memory, and gets a paused node the smaller data of the leader.
type pauser struct {
	cfg     *Config
	raftlog *raftlog.Logger
	store   *disk.Store
	fsm     *fsm
	copier  *copier

	// The goroutine of run owns these.
	notBefore time.Time // the next attempt to load the data
	nextCopy  time.Time // the next attempt to free disk space
	shrunkAt  int64     // bytes of data that the snapshots on the disk have; 0: not paused for the disk
}

// current returns the pause of the node. After a halt for lack of memory, it lasts until the node has loaded the data.
func (p *pauser) current() Pause {
	pause := p.cfg.Pause()
	if p.halted() {
		pause.Why = LittleMemory
	}
	return pause
}

func (p *pauser) halted() bool { return errors.Is(p.fsm.halt.err(), ErrNoMemory) }

// run acts on the pause until ctx ends.
func (p *pauser) run(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(pauseInterval)) {
		switch pause := p.cfg.Pause(); {
		case pause.Why == LittleMemory:
			p.fsm.stopApplying()
			p.notBefore = time.Time{}
		case !p.halted():
			p.notBefore = time.Time{}
			p.freeSpace(ctx, pause)
		case p.notBefore.IsZero():
			p.notBefore = time.Now().Add(resumeDelay)
		case !time.Now().Before(p.notBefore):
			p.notBefore = time.Now().Add(p.resume(ctx))
		}
	}
}

// resume loads the data again, and returns how long to wait before another attempt. It prefers a new snapshot of the leader:
// the way through the log, or through an older snapshot, may lead through the data that did not fit.
func (p *pauser) resume(ctx context.Context) time.Duration {
	err := p.copier.copyState(ctx, math.MaxInt64)
	if errors.Is(err, ErrNoMemory) {
		return tooLargeDelay
	}
	if err != nil && ctx.Err() == nil && p.fsm.continueFromDisk(p.store.Snapshots(), p.store.GetLog) != nil {
		p.raftlog.WarnSometimes("resume", "this node has not loaded the data of the cluster yet", "error", err)
	}
	return resumeDelay
}

// freeSpace replaces the snapshots of a node that is paused for its disk when the cluster has deleted a quarter of the data.
// The node does not apply those deletes, so they would never free its disk.
func (p *pauser) freeSpace(ctx context.Context, pause Pause) {
	if pause.Why != LittleSpace || !pause.Spare {
		p.shrunkAt = 0
		return
	}
	if p.shrunkAt == 0 {
		p.shrunkAt = max(pause.OwnData, p.largestSnapshot())
	}
	if pause.ClusterData == 0 || pause.ClusterData > p.shrunkAt/4*3 || time.Now().Before(p.nextCopy) {
		return
	}
	if p.nextCopy = time.Now().Add(tooLargeDelay); p.largestSnapshot() == 0 {
		return
	}
	var err error
	for range p.cfg.SnapshotRetain { // each copy makes the store delete the oldest snapshot
		if err == nil {
			err = p.copier.copyState(ctx, p.largestSnapshot()-1)
		}
	}
	if err == nil {
		p.shrunkAt = pause.ClusterData
		p.cfg.Logger.Info("this node has replaced its snapshots with a smaller one of the leader")
	} else if ctx.Err() == nil {
		p.cfg.Logger.Info("the deletes of the cluster have not freed the disk of this node", "error", err)
	}
}

// largestSnapshot returns the size of the largest snapshot on the disk, or 0.
func (p *pauser) largestSnapshot() (bytes int64) {
	list, _ := p.store.Snapshots().List() // without a list there is nothing to replace
	for _, meta := range list {
		bytes = max(bytes, meta.Size)
	}
	return bytes
}

// unapplied says where the state of a node stands that has halted for lack of memory. halt.mu guards it.
type unapplied struct {
	overfull func() bool // Pause.Overfull; nil in tests
	next     uint64      // index of the first entry that the node has left out; 0: none
	snapshot bool        // the state lacks the newest snapshot too
}

// stopApplying halts the node for lack of memory, unless it has halted already.
func (f *fsm) stopApplying() {
	f.halt.mu.Lock()
	defer f.halt.mu.Unlock()
	if f.halt.err() == nil {
		f.halt.set(ErrNoMemory)
	}
}

// checkMemory halts the node before an entry if its state is too large already, and notes where the node has to continue.
// halt.mu is held, and the machine has got all earlier entries.
func (f *fsm) checkMemory(index uint64) {
	if f.halt.err() == nil && f.unapplied.overfull != nil && f.unapplied.overfull() {
		f.halt.set(ErrNoMemory)
	}
	if f.unapplied.next == 0 && errors.Is(f.halt.err(), ErrNoMemory) {
		f.unapplied.next = index
	}
}

// continueFromDisk applies what the node has stored and not applied. It is for a node that gets no snapshot of a leader.
func (f *fsm) continueFromDisk(snapshots raft.SnapshotStore, read func(index uint64, entry *raft.Log) error) error {
	f.halt.mu.Lock()
	if f.unapplied.snapshot {
		f.halt.mu.Unlock()
		list, err := snapshots.List()
		if err != nil || len(list) == 0 {
			return errors.Join(errors.New("there is no snapshot"), err)
		}
		return f.reload(snapshots, list[0].Index, read)
	}
	defer f.halt.mu.Unlock()
	if err := f.halt.err(); !errors.Is(err, ErrNoMemory) || f.unapplied.overfull() {
		return err
	}
	next := cmp.Or(f.unapplied.next, f.halt.last+1)
	f.unapplied.next = 0
	f.halt.set(nil)
	return f.replay(next, read)
}

const measureInterval = time.Second

// space knows the free space of this node's disk. Log.Close ends its goroutine, watch.
type space struct {
	*disk.Space
	cfg     *Config
	raftlog *raftlog.Logger
}

// watch measures the free space until ctx ends.
func (s *space) watch(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(measureInterval)) {
		if err := s.Measure(); err != nil {
			s.raftlog.WarnSometimes("space", "cannot measure the free disk space", "error", err)
		}
	}
}

// checkSnapshotFits returns an error if a snapshot of another node would leave the log no room for its next file.
func (s *space) checkSnapshotFits(bytes int64) error {
	if err := s.Measure(); err != nil {
		return nil // watch logs that
	}
	if free := s.Free(); uint64(bytes)+uint64(s.cfg.SegmentSize) > free {
		return fmt.Errorf("the snapshot of the leader has %d MiB, and only %d MiB of the disk of %s are free", bytes>>20, free>>20, s.cfg.ID)
	}
	return nil
}
