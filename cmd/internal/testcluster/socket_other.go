//go:build !linux

package testcluster

import (
	"errors"
	"net"
)

// socketInode returns an error: only Linux tells which socket is the other end of a connection.
func socketInode(_, _ *net.TCPAddr) (uint32, error) { return 0, errors.New("this is not Linux") }
