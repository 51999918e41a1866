// Package accept keeps new connections from filling Go's queue of goroutines, in which raft's heartbeats wait too.
package accept

import (
	"net"
	"runtime"
)

const groupSize = 32

// InGroups returns a listener that lets other goroutines run after each group of connections. One goroutine may call Accept.
func InGroups(l net.Listener) net.Listener { return &listener{Listener: l} }

type listener struct {
	net.Listener
	calls int
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.calls++
	if l.calls%groupSize == 0 {
		runtime.Gosched()
	}
	return l.Listener.Accept()
}
