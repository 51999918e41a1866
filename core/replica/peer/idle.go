package peer

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// After each commit timeout raft sends every follower a message without entries, also when it has nothing new to say. Those
// messages cause most of the work of an idle cluster. A longer timeout would delay the commits that get no notice, and a
// follower that catches up. So the pipeline delays only a message that repeats the last one when all entries are committed.
// To raft that is a slow network. Heartbeats take another way, and wait only to share a wakeup.

// idleDelay is the longest delay from a message to its repeat. That is still sent, so that raft notices a broken connection.
const idleDelay = 200 * time.Millisecond

// maxHeartbeatGap is raft's longest time between two heartbeats with the default timeout.
const maxHeartbeatGap = 100 * time.Millisecond

// logEnd tells when the log of this node grows.
type logEnd struct {
	mu    sync.Mutex // guards all below
	index uint64     // of the last entry that the log has begun to write
	grown chan struct{}
}

func (e *logEnd) moveTo(index uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.index = index; e.grown != nil {
		close(e.grown)
		e.grown = nil
	}
}

// passes returns a channel that is closed when the log has an entry after index. It returns nil if the log has one.
func (e *logEnd) passes(index uint64) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.index > index {
		return nil
	}
	if e.grown == nil {
		e.grown = make(chan struct{})
	}
	return e.grown
}

// settledAt returns the index of a message that says only that the whole log is committed, and 0 for any other.
func settledAt(req *raft.AppendEntriesRequest) uint64 {
	if len(req.Entries) > 0 || req.LeaderCommitIndex < req.PrevLogEntry {
		return 0
	}
	return req.PrevLogEntry
}

// delayRepeat waits if a message repeats the last one. It reports whether a new entry has made the message needless.
func (p *pipeline) delayRepeat(req *raft.AppendEntriesRequest) (outdated bool) {
	leading := p.transport.appends.Load()
	if p.settled == 0 || settledAt(req) != p.settled || leading == nil || leading.term != req.Term {
		return false
	}
	grown := p.transport.logEnd.passes(p.settled)
	if grown == nil {
		return false
	}
	probe.Count(probe.IdleDelay)
	select {
	case <-grown:
		return true
	case <-time.After(min(sleep.ToNext(idleDelay), idleDelay-time.Since(p.sent))):
	case <-leading.stopped:
	case <-p.closed:
	}
	return false
}

// alignHeartbeat delays a heartbeat of raft until the members wake for their periodic work. Raft pauses for a random time
// between heartbeats, up to a fifth of its timeout, and the delay never makes a pause longer than that.
func (t *Transport) alignHeartbeat(f *earlyFollower, timeout time.Duration) {
	gap := min(timeout/5, maxHeartbeatGap)
	if last, wait := f.lastHeartbeat.Load(), sleep.ToNext(gap); last != nil && time.Since(*last)+wait <= gap {
		sleep.For(t.ctx, wait)
	}
	f.lastHeartbeat.Store(new(time.Now()))
}
