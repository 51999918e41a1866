package admission

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasLeft reports whether either side has closed a connection. It reads nothing, and does not wait.
func hasLeft(conn net.Conn) (left bool) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return hasLeft(wrapper.NetConn())
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	err = raw.Control(func(fd uintptr) {
		events, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		left = err == nil && events > 0
	})
	return left || err != nil
}
