package peer

import (
	"context"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// Append gives one AppendEntries message to the raft of a follower, and waits for the reply.
type Append func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// ack is a follower's reply to all early appends up to an entry.
type ack struct {
	end      position
	success  bool
	term     uint64 // of the follower; 0 when the message or its reply was lost
	extended bool   // see ackExtended
	sums     bool   // see ackSums
}

// relay passes the early appends and commit notices of one leader to the raft of a follower, one message at a time. It
// joins the messages that arrive meanwhile, so a follower with a slow disk writes many entries at once. The leader sends no
// more while many bytes are unacknowledged (maxEarlyBytes).
type relay struct {
	filled chan struct{} // of capacity one: the queue has grown

	mu       sync.Mutex // guards all below
	queue    []*raft.AppendEntriesRequest
	bytes    int  // of the entries in the last message of the queue
	finished bool // no message follows
}

func newRelay() *relay { return &relay{filled: make(chan struct{}, 1)} }

// send implements sender.
func (r *relay) send(req *raft.AppendEntriesRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.join(req) {
		req.Entries = slices.Clip(req.Entries) // the leader gives the same list to every follower
		r.queue, r.bytes = append(r.queue, req), dataSize(req.Entries)
	}
	signal(r.filled)
}

// join makes one message of req and the last one in the queue, if it can. The caller holds mu.
func (r *relay) join(req *raft.AppendEntriesRequest) bool {
	if len(r.queue) == 0 {
		return false
	}
	last, size := r.queue[len(r.queue)-1], dataSize(req.Entries)
	commit := max(last.LeaderCommitIndex, req.LeaderCommitIndex)
	switch {
	case len(last.Entries) == 0:
		*last = *req
		last.Entries, r.bytes = slices.Clip(req.Entries), size
	case len(req.Entries) == 0:
	case endOf(last.Entries).index == req.PrevLogEntry && r.bytes+size <= maxMessage:
		last.Entries, r.bytes = append(last.Entries, req.Entries...), r.bytes+size
	default:
		return false
	}
	last.LeaderCommitIndex = commit
	return true
}

// finish makes run pass on what waits, and then return.
func (r *relay) finish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = true
	signal(r.filled)
}

// take removes the oldest message; nil when there is none.
func (r *relay) take() (req *raft.AppendEntriesRequest, finished bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return nil, r.finished
	}
	req = r.queue[0]
	r.queue = slices.Delete(r.queue, 0, 1)
	return req, false
}

// run passes messages on until ctx ends or the relay is finished, and reports the reply to each one that has entries.
func (r *relay) run(ctx context.Context, pass Append, replied func(ack)) {
	for ctx.Err() == nil {
		req, finished := r.take()
		if finished {
			return
		}
		if req == nil {
			select {
			case <-r.filled:
			case <-ctx.Done():
			}
			continue
		}
		var resp raft.AppendEntriesResponse
		if err := pass(req, &resp); err != nil {
			resp = raft.AppendEntriesResponse{}
		}
		if len(req.Entries) > 0 {
			replied(ack{end: endOf(req.Entries), success: resp.Success, term: resp.Term})
		}
	}
}

func dataSize(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += len(entry.Data)
	}
	return bytes
}

// signal leaves a token in a channel of capacity one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
