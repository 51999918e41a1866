//go:build unix

package zookeeper

import (
	"net"
	"syscall"
)

// withoutWaiting returns a function that writes as much as the socket takes at once; nil unless it is plain TCP. The
// function leaves errors to the next Write of the socket. One goroutine may call it at a time.
func withoutWaiting(socket net.Conn) func([]byte) (written int) {
	if memory, ok := socket.(interface{ TryWrite([]byte) int }); ok { // a connection of sdk/shared/simtest
		return memory.TryWrite
	}
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	var data []byte
	var n int
	write := func(fd uintptr) { n, _ = syscall.Write(int(fd), data) }
	return func(b []byte) int {
		data, n = b, 0
		_ = raw.Control(write) // fails when the socket is closed
		data = nil
		return max(n, 0)
	}
}
