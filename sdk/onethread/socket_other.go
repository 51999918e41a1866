//go:build !linux || race

package onethread

import "net"

// Read is conn.Read.
func Read(conn net.Conn, p []byte) (int, error) { return conn.Read(p) }

// Write is conn.Write.
func Write(conn net.Conn, p []byte) (int, error) { return conn.Write(p) }
