package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// serve learns what an accepted connection is for and hands it over.
func (p *Port) serve(raw *portConn) {
	conn := net.Conn(raw)
	if p.tls != nil {
		conn = tls.Server(raw, p.tls)
	}
	_ = conn.SetDeadline(time.Now().Add(greetTimeout)) // fails only when the connection has ended
	kind, err := p.readGreeting(conn)
	switch {
	case err != nil:
		p.warnUnknown(conn, err)
		_ = raw.Close()
	case kind != kindEntries && p.onlyEntries.Load():
		_ = raw.Close()
	case kind == kindRaft || kind == kindAppends: // without names, the sender could count this node for another
		p.warnUnknown(conn, ErrOldRelease)
		_ = raw.Close()
	case kind == kindRequest:
		p.serveRequestOrNames(conn)
	default:
		p.handOver(conn, kind)
	}
}

// serveRequestOrNames serves a connection that begins with a request, which may be the greeting of a named connection.
func (p *Port) serveRequestOrNames(conn net.Conn) {
	r, err := readRequest(conn)
	switch {
	case err != nil:
		p.warnUnknown(conn, err)
	case !hasNames(r):
		p.answer(conn, r)
	default:
		if kind, ok := p.acceptNames(conn, r); ok {
			p.countFor(r.Member.Addr, conn)
			p.noteCaller(r.Member.Addr, conn)
			p.handOver(conn, kind)
			return
		}
	}
	_ = conn.Close()
}

// handOver gives a connection whose greeting was accepted to the code that serves its kind.
func (p *Port) handOver(conn net.Conn, kind byte) {
	switch kind {
	case kindForward:
		p.serveForward(conn)
	case kindAppends:
		p.serveAppends(conn)
	case kindRequest:
		p.serveRequest(conn)
	case kindReports:
		p.serveReports(conn)
	case kindSnapshot:
		p.serveSnapshot(conn)
	case kindLink:
		p.serveLink(conn)
	case kindEntries:
		serveEntries(conn, p.handlers.Entries)
	case kindClients, kindDenials, kindVitals, kindFrontends, kindRevisions:
		p.serveOldForm(conn, kind)
	default:
		p.giveToRaft(conn)
	}
}

func (p *Port) giveToRaft(conn net.Conn) {
	if !p.RaftAllowed() || conn.SetDeadline(time.Time{}) != nil {
		_ = conn.Close()
		return
	}
	select {
	case p.raftConns <- p.receiving(conn):
	case <-p.ctx.Done():
		_ = conn.Close()
	}
}

func (p *Port) serveForward(conn net.Conn) {
	defer conn.Close()
	s, err := readHello(conn)
	if err != nil {
		p.warnUnknown(conn, err)
		return
	}
	p.handlers.Forward(s)
}

func (p *Port) serveRequest(conn net.Conn) {
	defer conn.Close()
	r, err := readRequest(conn)
	if err != nil {
		p.warnUnknown(conn, err)
		return
	}
	p.answer(conn, r)
}

// answer has the handler answer a request, and sends the reply.
func (p *Port) answer(conn net.Conn, r Request) {
	// A founder asks for the state with a provisional id until it learns the real id. The greeting catches other clusters.
	provisional := r.Kind == RequestState && r.Cluster.Fits(p.Cluster())
	if r.Cluster != 0 && !p.MayBelongTo(r.Cluster) && !provisional {
		p.warnOtherCluster(conn, r.Cluster)
	}
	reply := p.replyTo(r)
	_ = conn.SetDeadline(time.Now().Add(greetTimeout))
	_, _ = conn.Write(appendReply(nil, reply)) // when this fails the other node sees the end, and asks again
}

func (p *Port) replyTo(r Request) Reply {
	if r == releaseRequest {
		return Reply{Kind: Done, Value: namingMark}
	}
	reply, isOldForm := p.answerOldForm(r)
	if isOldForm {
		return reply
	}
	ctx, cancel := context.WithTimeout(p.ctx, answerTimeout)
	defer cancel()
	reply = p.handlers.Answer(ctx, r)
	if reply.Kind != Refused && len(reply.Text) > cluster.MaxText {
		return Reply{Kind: Refused, Text: fmt.Sprintf("the reply has %d bytes, and the limit is %d", len(reply.Text), cluster.MaxText)}
	}
	return reply
}
