package peer

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Workaround: raft's leader doubles its pause after each message with entries that fails, up to ten seconds, and does not
// end the pause when the follower answers a heartbeat again. So the transport returns such a failure only when the follower
// is back. Raft then has counted few failures, and its pause is short.
//
// Without it a follower that was down gets no entries for up to ten seconds: its clients wait, and it does not count towards
// the majority. No issue of hashicorp/raft is known. Delete this file when a heartbeat's reply ends raft's pause.

// maxSnapshotWait limits the wait after a snapshot could not be sent, because raft keeps the snapshot's file open
// meanwhile. Raft then counts a failure. So after an outage of many minutes, a follower can still return during one of
// raft's long pauses.
const maxSnapshotWait = time.Minute

// outage tracks whether the heartbeats to a follower fail.
type outage struct {
	mu   sync.Mutex    // guards over
	over chan struct{} // closed when a heartbeat succeeds again; nil while heartbeats succeed
}

// noteHeartbeat takes the outcome of a heartbeat.
func (o *outage) noteHeartbeat(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err != nil && o.over == nil:
		o.over = make(chan struct{})
	case err == nil && o.over != nil:
		close(o.over)
		o.over = nil
	}
}

// end returns a channel that is closed when the outage ends; nil when there is no outage.
func (o *outage) end() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.over
}

// isHeartbeat recognizes a heartbeat as raft's own transport does.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// noteHeartbeat takes the outcome of a heartbeat that this node has sent as the leader of a term.
func (t *Transport) noteHeartbeat(term uint64, id raft.ServerID, err error) {
	if f := t.appends.Load().followerIn(term, id); f != nil {
		f.outage.noteHeartbeat(err)
	}
}

// awaitFollower waits while the heartbeats to a follower fail, and reports whether the follower has returned. It gives up
// when ctx ends, when the members change, and when this node stops leading in the term.
func (t *Transport) awaitFollower(ctx context.Context, term uint64, id raft.ServerID) (returned bool) {
	e := t.appends.Load()
	f := e.followerIn(term, id)
	if f == nil {
		return false
	}
	if back := f.outage.end(); back != nil {
		select {
		case <-back:
			return true
		case <-e.stopped:
		case <-ctx.Done():
		}
	}
	return false
}
