//go:build !linux

package admission

import "net"

// hasLeft reports false, because only Linux tells of a closed connection without a read.
func hasLeft(net.Conn) bool { return false }
