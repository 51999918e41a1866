package peer

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/distance"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Lead starts what the leader of a term sends to the other members besides raft's own messages: early appends and commit
// notices. It is called again when the members have changed.
func (t *Transport) Lead(term uint64, members []raft.Server) {
	t.stop()
	ctx, cancel := context.WithCancel(context.Background())
	t.stop = cancel
	t.Received.expect(term, 0) // nothing of an earlier leader is pending any more
	e := &earlyAppends{term: term, stopped: ctx.Done()}
	for _, m := range members {
		if m.ID == t.self {
			continue
		}
		f := newEarlyFollower(m.ID, t.appendHeader(term))
		e.followers = append(e.followers, f)
		context.AfterFunc(ctx, func() { f.use(nil) }) // at once, although the stream may still be writing
		if m.Suffrage == raft.Voter {
			t.running.Go(func() { t.sendHeartbeats(ctx, term, m, f.heartbeatWanted) })
		}
		t.running.Go(func() {
			for t.connect(ctx, m, f); sleep.For(ctx, afterError); {
				t.connect(ctx, m, f)
			}
		})
	}
	t.appends.Store(e)
	if last := t.announced.Load(); last != nil { // its notice may have ended with the streams before
		e.announce(*last, "")
	}
}

// afterError is how long the leader waits before it connects to a member again. Raft's own messages continue meanwhile.
const afterError = 100 * time.Millisecond

// connect sends early appends and commit notices to a member, until the connection breaks or ctx ends.
func (t *Transport) connect(ctx context.Context, to raft.Server, f *earlyFollower) {
	defer f.use(nil)
	conn, err := t.port.dial(ctx, kindAppends, cluster.Member{ID: string(to.ID), Addr: string(to.Address)}, greetTimeout)
	if err != nil {
		return
	}
	s := newAppendStream(conn)
	s.write(appendText(appendHello(nil, string(t.self), f.header.Term), string(t.LocalAddr())))
	f.use(s)
	s.run(ctx, func(a ack) {
		f.replied(a)
		t.AfterAck()
	})
}

// StopLeading ends what Lead has started. Goroutines that wait for the reply to a message end when it comes; see Wait.
func (t *Transport) StopLeading() {
	t.appends.Store(nil)
	t.stop()
	t.stop = func() {}
}

// Wait returns when all goroutines of Lead have ended. The port must be closed.
func (t *Transport) Wait() { t.running.Wait() }

// wrap applies WrapAppend.
func (t *Transport) wrap(to raft.ServerID, send Append) Append {
	if t.WrapAppend != nil {
		return t.WrapAppend(to, send)
	}
	return send
}

// ElectNow has a voter begin an election at once, as at the end of a transfer of leadership.
func (t *Transport) ElectNow(term uint64, to raft.Server) error {
	request := raft.TimeoutNowRequest{RPCHeader: t.appendHeader(term).RPCHeader}
	return t.named.TimeoutNow(to.ID, to.Address, &request, new(raft.TimeoutNowResponse))
}

// appendHeader is an AppendEntries message of this node as the leader of a term, without entries.
func (t *Transport) appendHeader(term uint64) raft.AppendEntriesRequest {
	return leaderHeader(string(t.self), string(t.LocalAddr()), term)
}

func leaderHeader(id, addr string, term uint64) raft.AppendEntriesRequest {
	return raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr)}, Term: term,
	}
}

// Contact is what a leader knows of a member from its last accepted heartbeat.
type Contact struct {
	Term   uint64
	Sent   time.Time // the member had voted in no later term when the heartbeat was sent
	CutOff bool      // the member has said that it cannot reach the leader

	distance distance.Estimate
}

// RoundTrip returns the time that the network takes to the member and back.
func (c Contact) RoundTrip() time.Duration { return c.distance.RoundTrip() }

// cutOffMark is the content of the field Addr in the reply to a heartbeat, if the member cannot reach the leader.
const cutOffMark = "cut off"

// Contacts has the last Contact with each member. Raft's own time of the last contact proves nothing: it also counts
// refusals, and is the time of the reply.
type Contacts struct {
	mu      sync.Mutex // guards all below
	last    map[raft.ServerID]Contact
	changed chan struct{} // nil until Changed is called
}

// Of returns the last contact with a member.
func (c *Contacts) Of(id raft.ServerID) Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last[id]
}

// Changed returns a channel that is closed at the next contact with any member.
func (c *Contacts) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed
}

// note takes the reply to a heartbeat that was sent at a time.
func (c *Contacts) note(id raft.ServerID, sent time.Time, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !resp.Success || resp.Term != req.Term || sent.Before(c.last[id].Sent) {
		return
	}
	if c.last == nil {
		c.last = make(map[raft.ServerID]Contact)
	}
	contact := Contact{Term: req.Term, Sent: sent, CutOff: string(resp.Addr) == cutOffMark, distance: c.last[id].distance}
	contact.distance.Note(time.Since(sent))
	c.last[id] = contact
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// HeartbeatNow makes the leader send a heartbeat to every voter before raft's next one. It does not wait.
func (t *Transport) HeartbeatNow() {
	if e := t.appends.Load(); e != nil {
		for _, f := range e.followers {
			signal(f.heartbeatWanted)
		}
	}
}

// sendHeartbeats sends the heartbeats of HeartbeatNow to one voter, until ctx ends.
func (t *Transport) sendHeartbeats(ctx context.Context, term uint64, to raft.Server, wanted <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wanted:
		}
		heartbeat := t.appendHeader(term)
		_ = t.appendNow(to.ID, to.Address, &heartbeat, new(raft.AppendEntriesResponse)) // raft logs the failure of its next one
	}
}

// SendCommitted sends committed entries, as the leader of a term, to a node to which raft sends nothing. They follow the
// entry after, which is of that term. taken is false when the node lacks that entry, or knows a later term.
func (t *Transport) SendCommitted(term uint64, to raft.Server, after uint64, entries []*raft.Log) (taken bool, err error) {
	taken, _, err = t.SendBehind(term, to, &raft.Log{Index: after, Term: term}, entries)
	return taken, err
}

// SendBehind is SendCommitted for entries that follow an entry of any term. It also returns the index of the node's last
// entry before the message.
func (t *Transport) SendBehind(term uint64, to raft.Server, before *raft.Log, entries []*raft.Log) (taken bool, last uint64, err error) {
	req := t.appendHeader(term)
	req.PrevLogEntry, req.PrevLogTerm, req.Entries = before.Index, before.Term, entries
	req.LeaderCommitIndex = before.Index + uint64(len(entries))
	var resp raft.AppendEntriesResponse
	err = t.named.AppendEntries(to.ID, to.Address, &req, &resp)
	return resp.Success, resp.LastLog, err
}
