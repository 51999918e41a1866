//go:build !unix

package plugin

import (
	"errors"
	"net"
	"os"
	"os/exec"
)

// offerSocket fails, because this system has no socket pairs. The packets take the stream.
func offerSocket(*exec.Cmd, string) (ours *net.UnixConn, theirs *os.File, err error) {
	return nil, nil, errors.ErrUnsupported
}

// passSocket fails, because a process cannot inherit a socket on this system.
func passSocket(*exec.Cmd, string, *os.File) error {
	return errors.New("listen needs a Unix system: remove it, and let the frontend open its own port")
}

// readWithSockets fails, because this system cannot pass sockets.
func readWithSockets(*net.UnixConn, []byte) (int, []*os.File, error) {
	return 0, nil, errors.ErrUnsupported
}

// inheritedFile returns nil, because no host offers a socket on this system.
func inheritedFile(string) *os.File { return nil }

// inheritedSocket returns nil, because no host offers a socket on this system.
func inheritedSocket(string) *net.UnixConn { return nil }
