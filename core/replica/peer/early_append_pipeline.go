package peer

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/probe"
)

var (
	_ raft.AppendPipeline = (*pipeline)(nil)
	_ raft.AppendFuture   = (*earlyReply)(nil)
)

// This file answers raft's own AppendEntries messages when their entries were sent early, see early_append.go.

// AppendEntries implements raft.Transport. Raft calls it for heartbeats, and for a follower that is behind.
func (t *Transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if term := t.laterTerm(req.Term); term > 0 && !isHeartbeat(req) {
		*resp = raft.AppendEntriesResponse{Term: term} // ends raft's goroutine
		return nil
	}
	if t.ownCondition().Silent {
		return errSilent
	}
	limitMessage(req)
	if t.appends.Load().followerIn(req.Term, id).hasEntry(req.PrevLogEntry) {
		t.fillMessage(req)
	}
	limitCommit(req)
	sent := time.Now()
	err := t.named.AppendEntries(id, to, req, resp)
	switch {
	case isHeartbeat(req):
		if t.noteHeartbeat(req.Term, id, err); err == nil {
			t.port.Traffic(string(id)).RoundTrips.Observe(time.Since(sent))
			t.Contacts.note(id, sent, req, resp)
		}
	case err != nil:
		t.awaitFollower(t.ctx, req.Term, id)
	default:
		t.noteReply(id, req, resp)
	}
	return err
}

func (t *Transport) noteReply(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if f := t.appends.Load().followerIn(req.Term, id); f != nil && len(req.Entries) > 0 && resp.Success {
		probe.Count(probe.CatchUp)
		f.replied(ack{end: endOf(req.Entries), success: true})
	}
}

// AppendEntriesPipeline implements raft.Transport. Raft calls it for a follower that has nearly everything.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.named.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return newPipeline(t, id, inner), nil
}

// maxReplies is how many replies may wait for raft. After a refusal raft reads no more of them, and may still be sending.
// When there is no room any more the pipeline closes itself, so that neither side waits for the other.
const maxReplies = 16

// pipeline carries raft's messages to one follower. Its goroutine ends with Close, or when the pipeline closes itself.
type pipeline struct {
	raft.AppendPipeline
	transport *Transport
	id        raft.ServerID
	replies   chan raft.AppendFuture
	closeOnce sync.Once
	closed    chan struct{}

	// Of the last message that was really sent. Only AppendEntries uses them.
	sent    time.Time
	settled uint64 // see settledAt
}

func newPipeline(t *Transport, id raft.ServerID, inner raft.AppendPipeline) *pipeline {
	p := &pipeline{AppendPipeline: inner, transport: t, id: id, replies: make(chan raft.AppendFuture, maxReplies), closed: make(chan struct{})}
	go p.run()
	return p
}

// AppendEntries implements raft.AppendPipeline. After the pipeline has closed it is raft.ErrPipelineShutdown, and raft makes
// a new pipeline.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.delayRepeat(req) {
		return &earlyReply{req: req, resp: resp}, nil // raft reads replies only from Consumer, and gets none
	}
	select {
	case <-p.closed:
		return nil, raft.ErrPipelineShutdown
	default:
	}
	if p.transport.laterTerm(req.Term) > 0 {
		return nil, raft.ErrPipelineShutdown
	}
	if p.transport.ownCondition().Silent {
		return nil, errSilent
	}
	if f := p.transport.appends.Load().followerIn(req.Term, p.id); f != nil {
		if r := (&earlyReply{req: req, resp: resp, start: time.Now(), pipeline: p}); f.waitFor(r) {
			return r, nil
		}
	}
	limitMessage(req)
	p.transport.fillMessage(req)
	limitCommit(req)
	p.settled, p.sent = settledAt(req), time.Now()
	return p.AppendPipeline.AppendEntries(inPieces(req), resp)
}

// run notes the replies to the messages that were really sent, and passes them on.
func (p *pipeline) run() {
	defer p.AppendPipeline.Close()
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if f.Error() == nil {
				p.transport.noteReply(p.id, f.Request(), f.Response())
			}
			p.reply(f)
		case <-p.closed:
			return
		}
	}
}

// reply gives raft a reply, or drops it and closes the pipeline: raft sends again what it has no reply to. It does not wait,
// because the caller holds a lock that the log needs for its next write.
func (p *pipeline) reply(f raft.AppendFuture) {
	select {
	case p.replies <- f:
	default:
		p.shut()
	}
}

func (p *pipeline) shut() { p.closeOnce.Do(func() { close(p.closed) }) }

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.replies }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.shut()
	return p.AppendPipeline.Close()
}

// earlyReply is one of raft's messages that waits for the reply to an early one with the same entries. Raft sees it once it
// has the reply.
type earlyReply struct {
	req      *raft.AppendEntriesRequest
	resp     *raft.AppendEntriesResponse
	start    time.Time
	pipeline *pipeline
}

// last is the index of the entry up to which a follower that accepts the message has the leader's log.
func (r *earlyReply) last() uint64 {
	if len(r.req.Entries) == 0 {
		return r.req.PrevLogEntry
	}
	return endOf(r.req.Entries).index
}

// Error implements raft.Future.
func (*earlyReply) Error() error { return nil }

// Start implements raft.AppendFuture.
func (r *earlyReply) Start() time.Time { return r.start }

// Request implements raft.AppendFuture.
func (r *earlyReply) Request() *raft.AppendEntriesRequest { return r.req }

// Response implements raft.AppendFuture.
func (r *earlyReply) Response() *raft.AppendEntriesResponse { return r.resp }

// maxWaiting is how many of raft's messages may wait for replies, as many as raft's own pipeline has on their way.
const maxWaiting = raft.DefaultMaxRPCsInFlight

// waitFor makes one of raft's messages wait for the reply to the early one. It is false when the entries were not sent
// early, or the early message was lost.
//
// A message without entries waits too while the entry before it is unacknowledged. On raft's connection it could overtake
// that entry, and the follower would refuse it.
func (f *earlyFollower) waitFor(r *earlyReply) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(r.req.Entries) == 0 && r.last() <= f.has.index {
		return false
	}
	for len(f.waiting) >= maxWaiting {
		f.changed.Wait()
	}
	if f.out == nil || r.last() > f.sent().index {
		return false
	}
	probe.Count(probe.EarlyReply)
	f.waiting = append(f.waiting, r)
	f.answerRaft(0)
	return true
}

// answerRaft answers the waiting messages: with success when the follower has their entries, and with a refusal in the
// follower's term when the entries are no longer on their way. The caller holds mu.
func (f *earlyFollower) answerRaft(term uint64) {
	still := f.waiting[:0]
	for _, r := range f.waiting {
		switch {
		case r.last() <= f.has.index:
			*r.resp = raft.AppendEntriesResponse{RPCHeader: r.req.RPCHeader, Term: r.req.Term, LastLog: f.has.index, Success: true}
		case r.last() <= f.sent().index:
			still = append(still, r)
			continue
		default:
			*r.resp = raft.AppendEntriesResponse{RPCHeader: r.req.RPCHeader, Term: term}
		}
		r.pipeline.reply(r)
	}
	clear(f.waiting[len(still):])
	if f.waiting = still; len(still) < maxWaiting {
		f.changed.Broadcast()
	}
}
