package zookeeper

import "runtime"

// Tens of thousands of clients can disconnect at once. The server keeps the number of goroutines that are ready
// to run small, because raft's heartbeats wait in the same queue.

// closeTogether is how many connections that have ended get their turn before all other goroutines that are ready.
const closeTogether = 16

// paceClose is called by the reader of a connection that has ended, before the work of closing it.
func (s *Server) paceClose() {
	s.closing <- struct{}{}
	runtime.Gosched()
	<-s.closing
}
