package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// progress tells how far the state of this node has come in the log. Any goroutine may call it.
type progress struct {
	reached atomic.Uint64 // the state has every entry up to this index
	watched atomic.Bool   // moved is not nil

	mu    sync.Mutex    // guards moved
	moved chan struct{} // closed when the state changes; nil while nobody waits
}

// moveTo notes that the state is that of an entry.
func (p *progress) moveTo(index uint64) {
	p.reached.Store(index)
	if !p.watched.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watched.Swap(false) {
		close(p.moved)
	}
}

// nextMove returns a channel that the next call of moveTo closes.
func (p *progress) nextMove() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.watched.Swap(true) {
		p.moved = make(chan struct{})
	}
	return p.moved
}

// await waits until done reports true or ctx ends. It calls done after each move, and at growing intervals.
func (p *progress) await(ctx context.Context, done func() bool) error {
	if done() {
		return nil
	}
	pause := firstPause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for moved := p.nextMove(); !done(); moved = p.nextMove() {
		select {
		case <-moved:
		case <-timer.C:
			pause = min(2*pause, longestPause)
			timer.Reset(pause)
		case <-ctx.Done():
			return ErrNoLeader
		}
	}
	return nil
}

// hasReached reports whether the state has the entries up to an index. The machine never gets raft's own entries, which
// follow each election. So hasReached skips those that are committed. A missing entry is in a snapshot of this state.
func (r *reads) hasReached(index uint64) bool {
	for p := &r.fsm.progress; ; {
		reached := p.reached.Load()
		if reached >= index {
			return true
		}
		if reached >= r.raft.CommitIndex() {
			return false
		}
		var next raft.Log
		err := r.store.GetLog(reached+1, &next)
		isOwn := err == nil && (next.Type == raft.LogNoop || next.Type == raft.LogBarrier)
		if !isOwn && !errors.Is(err, raft.ErrLogNotFound) || r.fsm.halt.err() != nil {
			return false
		}
		p.reached.CompareAndSwap(reached, reached+1)
	}
}
