package peer

import (
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A leader sends heartbeats to each member by its name, and a candidate asks each voter by its name. So a node without data
// can learn its cluster from them. Their greeting lacks their address, but each message of raft has it. The
// port reads the first message, gives it no reply, and closes the connection. Raft on this node sees nothing.

// maxFirstMessage is enough for a heartbeat, and for a request for a vote.
const maxFirstMessage = 4 << 10

// Caller is a server that counts this node as a member of its cluster.
type Caller struct {
	cluster.Member
	Cluster cluster.ID
	At      time.Time
}

// NoteCallers makes the port note callers until AllowRaft. It includes AcceptEarly.
func (p *Port) NoteCallers() {
	p.notesCallers.Store(true)
	p.AcceptEarly()
}

// AcceptEarly accepts connections before Start. The port tells a node that wants to join that it knows no leader, so two
// nodes that start do not wait for each other. Most other connections wait for Start.
func (p *Port) AcceptEarly() { p.accepting.Do(func() { p.running.Go(p.accept) }) }

// LastCaller returns the last caller, or zero.
func (p *Port) LastCaller() (last Caller) {
	if c := p.caller.Load(); c != nil {
		last = *c
	}
	return last
}

// RollCalledWithin reports whether a restored server has recently asked for this node by its name. It does so before its
// cluster begins, and so before raft calls.
func (p *Port) RollCalledWithin(d time.Duration) bool {
	at := p.rollCall.Load()
	return at != nil && time.Since(*at) < d
}

// mayBeRollCall reports whether a request is the greeting of a server without a cluster, whose question the port must read
// before Start.
func (p *Port) mayBeRollCall(r Request) bool {
	return p.notesCallers.Load() && !p.hasStarted() && hasNames(r) && r.After&kindBits == kindRequest && r.Cluster == 0
}

// isCaller reports whether a request is the greeting of a caller that the port is to note.
func (p *Port) isCaller(r Request) bool {
	return p.notesCallers.Load() && !p.RaftAllowed() && hasNames(r) && r.After&kindBits == kindRaft && r.Member.ID == p.self()
}

// readCaller accepts the greeting of a caller, and reads its address.
func (p *Port) readCaller(conn net.Conn, names Request) {
	if _, err := conn.Write(appendReply(nil, Reply{Kind: Done, Value: namingMark, Text: greetingText})); err != nil {
		return
	}
	var header raft.RPCHeader
	_, err := io.CopyN(io.Discard, conn, 1) // the type of the message
	if err == nil {
		err = codec.NewDecoder(io.LimitReader(conn, maxFirstMessage), new(codec.MsgpackHandle)).Decode(&header)
	}
	if err == nil && len(header.Addr) > 0 && names.Cluster != 0 {
		p.caller.Store(&Caller{cluster.Member{ID: names.Member.Addr, Addr: string(header.Addr)}, names.Cluster, time.Now()})
	}
}

// hasStarted reports whether Start was called.
func (p *Port) hasStarted() bool { return p.started.Err() != nil }

// awaitStart waits for Start, and reports whether the port is still open.
func (p *Port) awaitStart() bool {
	<-p.started.Done()
	return p.ctx.Err() == nil
}
