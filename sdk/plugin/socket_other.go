//go:build !unix

package plugin

import (
	"errors"
	"net"
	"os"
	"os/exec"
)

// offerSocket fails, because this system has no socket pairs. The packets take the stream.
func offerSocket(*exec.Cmd) (ours *net.UnixConn, theirs *os.File, err error) {
	return nil, nil, errors.ErrUnsupported
}

// inheritedSocket returns nil, because no host offers a socket on this system.
func inheritedSocket(string) *net.UnixConn { return nil }
