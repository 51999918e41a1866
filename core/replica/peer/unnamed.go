package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/planted"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Members of the releases 6535163 and 8c7f204 neither send nor accept named connections. This file has what protects a
// cluster with such members.

// connectUnnamed opens a connection to a member of an earlier release, which has just answered a greeting at its address.
// The second connection may still reach another member. That matters where replies count for a majority: so this node asks
// on each of raft's connections who is there, and opens no append stream, on which it could not ask.
func (p *Port) connectUnnamed(ctx context.Context, kind byte, to cluster.Member) (net.Conn, error) {
	if kind == kindAppends || kind == kindReports {
		return nil, errUnnamed
	}
	return p.connect(ctx, to, func(conn net.Conn) error {
		if err := p.sendKind(conn, kind); err != nil || kind != kindRaft {
			return err
		}
		reached, err := askRaftForID(conn, p.harmlessMessage())
		if err == nil && reached != to.ID {
			return &wrongMemberError{meant: to, reached: reached}
		}
		return err
	})
}

// rpcAppendEntries is the first byte of an AppendEntries message of raft.NetworkTransport.
const rpcAppendEntries = 0

// harmlessMessage returns a message that any member may get. A leader uses its heartbeat, whose reply does not wait for the
// member's disk. Other nodes use an empty message of term 0.
func (p *Port) harmlessMessage() raft.AppendEntriesRequest {
	if t := p.transport.Load(); t != nil {
		if l := t.local.Load(); l != nil {
			if term := l.CurrentTerm(); l.State() == raft.Leader && l.CurrentTerm() == term {
				return t.appendHeader(term)
			}
		}
	}
	return raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
}

// askRaftForID returns the id of the raft server at the other end of a connection, from its reply to a message.
func askRaftForID(conn net.Conn, empty raft.AppendEntriesRequest) (string, error) {
	var question []byte
	if err := codec.NewEncoderBytes(&question, new(codec.MsgpackHandle)).Encode(&empty); err != nil {
		return "", err
	}
	if _, err := conn.Write(append([]byte{rpcAppendEntries}, question...)); err != nil {
		return "", err
	}
	var failure string
	var reply raft.AppendEntriesResponse
	decoder := codec.NewDecoder(conn, new(codec.MsgpackHandle))
	if err := decoder.Decode(&failure); err != nil {
		return "", err
	}
	if failure != "" {
		return "", errors.New(failure)
	}
	err := decoder.Decode(&reply)
	return string(reply.ID), err
}

// selfCheckWait is how long a connection without names waits for the checks of closeIfForAnother. A member that does not
// answer must not hold it up, and a connection of this node to itself is fast.
const selfCheckWait = 100 * time.Millisecond

// closeIfForAnother closes a connection of raft without names if the address of another voter leads to this node: the sender
// would count the replies of this node for that voter. It reports whether it has closed the connection. A check that takes
// longer than selfCheckWait continues, and may close the connection later; it ends after greetTimeout, or with the port.
func (p *Port) closeIfForAnother(conn net.Conn) bool {
	var closed atomic.Bool
	var checking sync.WaitGroup
	for _, m := range p.votersToCheck() {
		checking.Go(func() {
			if p.leadsHere(m) {
				closed.Store(true)
				_ = conn.Close()
				p.logger.WarnSometimes("unnamed", "a connection of an earlier release was refused: the address of another member leads to this node",
					"member", m.ID, "address", m.Addr, "from", conn.RemoteAddr())
			}
		})
	}
	checked := make(chan struct{})
	p.running.Go(func() { checking.Wait(); close(checked) })
	select {
	case <-checked:
	case <-time.After(selfCheckWait):
	}
	return closed.Load()
}

// votersToCheck lists the voters for which this node must not be counted. For one of at most three voters there are none:
// this node and the sender are a majority anyway.
func (p *Port) votersToCheck() []cluster.Member {
	d := p.directory.Load()
	if d == nil || planted.Is("unnamed-connections") {
		return nil
	}
	voters := slices.DeleteFunc((*d).Members(), func(m cluster.Member) bool { return m.Observer })
	self := slices.IndexFunc(voters, func(m cluster.Member) bool { return m.ID == p.self() })
	switch {
	case self < 0:
		return voters
	case len(voters) <= 3:
		return nil
	}
	return slices.Delete(voters, self, self+1)
}

// leadsHere reports whether the address of another member leads to this node.
func (p *Port) leadsHere(m cluster.Member) bool {
	ctx, cancel := context.WithTimeout(p.ctx, greetTimeout)
	defer cancel()
	conn, err := p.connect(ctx, cluster.Member{Addr: m.Addr}, func(conn net.Conn) error { return p.sendNames(conn, kindRequest, m) })
	if err == nil {
		_ = conn.Close()
	}
	wrong, ok := errors.AsType[*wrongMemberError](err)
	return ok && wrong.reached == p.self()
}
