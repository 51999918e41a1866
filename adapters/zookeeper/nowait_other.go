//go:build !unix

package zookeeper

import "net"

// withoutWaiting is nil: on this system every write to a socket may wait.
func withoutWaiting(net.Conn) func([]byte) (written int) { return nil }
