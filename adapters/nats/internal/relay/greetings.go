package relay

import (
	"net"
	"slices"
	"sync"
)

// maxGreetings limits the connections that have not sent their first line yet. One more closes the oldest.
const maxGreetings = 64

// greetings holds the connections that have not sent their first line yet.
type greetings struct {
	mu    sync.Mutex // guards conns
	conns []net.Conn // the oldest first
}

func (g *greetings) add(conn net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.conns) == maxGreetings {
		_ = g.conns[0].Close()
		g.conns = g.conns[1:]
	}
	g.conns = append(g.conns, conn)
}

func (g *greetings) remove(conn net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns = slices.DeleteFunc(g.conns, func(other net.Conn) bool { return other == conn })
}

func (g *greetings) closeAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, conn := range g.conns {
		_ = conn.Close()
	}
}
