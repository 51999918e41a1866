//go:build !linux

package relay

import (
	"errors"
	"io"
	"net"
	"os"
)

// Only Linux has abstract Unix sockets. On other systems the adapter copies the bytes of a route until the route ends.

func localAddress(string) (address string, ok bool) { return "", false }

func sendSocket(*net.UnixConn, net.Conn, *os.File) error { return errors.ErrUnsupported }

func receiveSocket(adapter *net.UnixConn, p []byte) (n int, socket net.Conn, pipe io.Closer, err error) {
	n, err = adapter.Read(p)
	return n, nil, nil, err
}
