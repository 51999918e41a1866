//go:build !windows

package soak

import (
	"errors"
	"net"
	"syscall"
)

// isQuiet asks the kernel whether a connection is open and has nothing to read. A read that ends by its deadline does not
// prove that: Go does not ask the kernel when the deadline has passed.
func isQuiet(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // after an error of Control, err is still nil
		_, _, err = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
	})
	return errors.Is(err, syscall.EAGAIN)
}
