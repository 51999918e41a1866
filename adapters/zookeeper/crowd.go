package zookeeper

import (
	"context"
	"runtime"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
)

// Tens of thousands of clients can connect or disconnect at once. The server keeps the number of goroutines that are ready
// to run small, because raft's heartbeats wait in the same queue.

// While more than manyOpening clients wait for their sessions, the server pauses after each connection that it accepts. The
// others wait in the kernel, where they take no processor time from the election or the log. The server does not stop
// accepting, because probes use the same port.
const (
	manyOpening = 1024
	acceptPause = time.Millisecond
)

// acceptTogether is how many connections the server accepts before it lets their goroutines run, and those of raft.
const acceptTogether = 32

// paceAccept is called after each accepted connection, with their number so far.
func (s *Server) paceAccept(ctx context.Context, accepted int) {
	switch {
	case s.opening.Load() > manyOpening:
		sleep.For(ctx, acceptPause)
	case accepted%acceptTogether == 0:
		runtime.Gosched()
	}
}

// closeTogether is how many connections that have ended get their turn before all other goroutines that are ready.
const closeTogether = 16

// paceClose is called by the reader of a connection that has ended, before the work of closing it.
func (s *Server) paceClose() {
	s.closing <- struct{}{}
	runtime.Gosched()
	<-s.closing
}
