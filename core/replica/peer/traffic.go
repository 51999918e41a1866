package peer

import (
	"crypto/tls"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/histogram"
)

// Traffic counts what passes between this node and another member. It lacks the connections without names.
type Traffic struct {
	Sent, Received atomic.Uint64      // bytes
	Failures       atomic.Uint64      // connections that could not be opened or written
	RoundTrips     *histogram.Counter // of heartbeats
}

// Traffic returns the counts of a member. It stores none for a stranger, because anybody can send a name.
func (p *Port) Traffic(id string) *Traffic {
	if known, ok := p.traffic.Load(id); ok {
		return known.(*Traffic)
	}
	fresh := &Traffic{RoundTrips: histogram.New(100*time.Microsecond, 16)}
	if d := p.directory.Load(); d == nil || !slices.ContainsFunc((*d).Members(), func(m cluster.Member) bool { return m.ID == id }) {
		return fresh
	}
	stored, _ := p.traffic.LoadOrStore(id, fresh)
	return stored.(*Traffic)
}

// Read implements net.Conn.
func (c *portConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if t := c.traffic.Load(); t != nil {
		t.Received.Add(uint64(n))
	}
	return n, err
}

// Write implements net.Conn.
func (c *portConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if t := c.traffic.Load(); t != nil {
		if t.Sent.Add(uint64(n)); err != nil {
			t.Failures.Add(1)
		}
	}
	return n, err
}

// countFor makes a connection of the port count for a member.
func (p *Port) countFor(id string, conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	own, ok := conn.(*portConn)
	if !ok {
		return
	}
	own.traffic.Store(p.Traffic(id))
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.conns[own]; open {
		p.conns[own] = id
	}
}
