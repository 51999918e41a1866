package onethread

import "net"

// Read calls conn.Read.
//
// Deprecated: use conn.Read.
func Read(conn net.Conn, p []byte) (int, error) { return conn.Read(p) }

// Write calls conn.Write.
//
// Deprecated: use conn.Write.
func Write(conn net.Conn, p []byte) (int, error) { return conn.Write(p) }
