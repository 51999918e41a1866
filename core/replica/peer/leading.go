package peer

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/cluster"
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
