package soak

import "net"

// isQuiet returns false. On Windows only replies prove that a connection was open.
func isQuiet(*net.TCPConn) bool { return false }
