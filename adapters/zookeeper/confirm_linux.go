package zookeeper

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// States of a connection (net/tcp_states.h).
const (
	tcpClose     = 7 // both ends have closed it, or one has reset it
	tcpCloseWait = 8 // the other end has closed it, and this end has not
)

// closedWithoutReset reports whether the other end has acknowledged everything that was written, has closed the connection,
// and has not reset it. The end of the connection has been read.
func closedWithoutReset(socket net.Conn) (closed bool) {
	if memory, ok := bare(socket).(interface{ ClosedWithoutReset() bool }); ok { // a connection of sdk/shared/simtest
		return memory.ClosedWithoutReset()
	}
	tcp, ok := bare(socket).(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // fails when the socket is closed
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		switch info.State {
		case tcpCloseWait:
			closed = info.Unacked == 0 && info.Notsent_bytes == 0
		case tcpClose:
			reset, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
			closed = err == nil && reset == 0
		}
	})
	return closed
}
