//go:build !race

package onethread

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxRaw is the number of bytes that one call moves at most. No goroutine runs until the kernel has copied them.
const maxRaw = 64 << 10

// Read is conn.Read, with the same deadlines and errors.
func Read(conn net.Conn, p []byte) (int, error) {
	socket := rawSocket(conn, p)
	if socket == nil {
		return conn.Read(p)
	}
	var n int
	var errno syscall.Errno
	err := socket.Read(func(fd uintptr) (done bool) {
		n, errno = rawCall(syscall.SYS_READ, fd, p)
		return errno != syscall.EAGAIN
	})
	switch {
	case err != nil: // the deadline has passed, or conn is closed; conn reports that in its own words
		return conn.Read(p)
	case errno != 0:
		return 0, failed(conn, "read", errno)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// Write is conn.Write, with the same deadlines and errors.
func Write(conn net.Conn, p []byte) (int, error) {
	socket := rawSocket(conn, p)
	if socket == nil || len(p) > maxRaw {
		return conn.Write(p)
	}
	var written int
	var errno syscall.Errno
	err := socket.Write(func(fd uintptr) (done bool) {
		for errno = 0; errno == 0 && written < len(p); {
			var n int
			n, errno = rawCall(syscall.SYS_WRITE, fd, p[written:])
			written += n
		}
		return errno != syscall.EAGAIN
	})
	switch {
	case err != nil: // as in Read
		n, err := conn.Write(p[written:])
		return written + n, err
	case errno != 0:
		return written, failed(conn, "write", errno)
	}
	return written, nil
}

// WriteOnce writes as much as a non-blocking socket takes at once, and returns that number of bytes. It reports no errors.
func WriteOnce(fd uintptr, p []byte) (written int) {
	if InUse() && len(p) <= maxRaw {
		written, _ = rawCall(syscall.SYS_WRITE, fd, p)
	} else {
		written, _ = syscall.Write(int(fd), p)
	}
	return max(written, 0)
}

// rawSocket is nil where the ordinary call has to be made.
func rawSocket(conn net.Conn, p []byte) syscall.RawConn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || len(p) == 0 || !InUse() {
		return nil
	}
	socket, _ := tcp.SyscallConn() // nil after an error, which the ordinary call reports
	return socket
}

// rawCall reads or writes without telling the scheduler. It returns 0 bytes after an error.
func rawCall(call, fd uintptr, p []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(min(len(p), maxRaw)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// failed is the error that package net returns for a failed call.
func failed(conn net.Conn, call string, errno syscall.Errno) error {
	local := conn.LocalAddr()
	return &net.OpError{Op: call, Net: local.Network(), Source: local, Addr: conn.RemoteAddr(), Err: os.NewSyscallError(call, errno)}
}
