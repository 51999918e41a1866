package peer

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// The first byte of a connection says what it is for. None of them is a letter or begins TLS, so a program that connects to
// the wrong port is noticed. Except for requests, the 8 bytes of the cluster's id follow, big endian. A connection that
// names its receiver begins as a request, and has its kind in there: see naming.go.
const (
	kindRaft     = 0xA1
	kindForward  = 0xA2
	kindRequest  = 0xA3
	kindSnapshot = 0xA4
	kindLink     = 0xA5
	kindAppends  = 0xA7
	kindReports  = 0xA8 // also question streams and call streams, which its hello tells apart
	kindEntries  = 0xAC

	// The old forms of five questions; see calls_previous.go.
	kindClients   = 0xA6
	kindDenials   = 0xA9
	kindFrontends = 0xAA
	kindVitals    = 0xAB
	kindRevisions = 0xAD

	firstByteOfTLS = 0x16 // RFC 8446, 5.1
)

// greetTimeout is how long a new connection may take until it has said what it is for.
const greetTimeout = 3 * time.Second

var (
	errNotGrove     = errors.New("it is not a Grove node, or one of another version")
	errWantsTLS     = errors.New("it speaks TLS, and this node has no tls.peer_certificate")
	errOtherCluster = errors.New("it belongs to another cluster")
)

// isKind reports whether this release knows a kind of connection.
func isKind(kind byte) bool { return kind >= kindRaft && kind <= kindRevisions }

// greeting is the beginning of a connection without names.
func greeting(kind byte, id cluster.ID) []byte {
	if kind == kindRequest {
		return []byte{kind}
	}
	return binary.BigEndian.AppendUint64([]byte{kind}, uint64(id))
}

// readGreeting gives the kind of a connection.
func (p *Port) readGreeting(conn net.Conn) (kind byte, err error) {
	var head [9]byte
	if _, err := io.ReadFull(conn, head[:1]); err != nil || head[0] == kindRequest {
		return head[0], err
	}
	switch {
	case head[0] == firstByteOfTLS:
		return 0, errWantsTLS
	case !isKind(head[0]):
		return 0, errNotGrove
	}
	if _, err := io.ReadFull(conn, head[1:]); err != nil {
		return 0, err
	}
	if id := cluster.ID(binary.BigEndian.Uint64(head[1:])); id != p.Cluster() {
		p.warnOtherCluster(conn, id)
		return 0, errOtherCluster
	}
	return head[0], nil
}

// warnUnknown logs that a connection was closed because it made no sense: a program connected to the wrong port, a node has
// the wrong certificate, or a node speaks another version of the protocol. A sender that has given up is no such case.
func (p *Port) warnUnknown(conn net.Conn, err error) {
	gaveUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	if gaveUp || errors.Is(err, errOtherCluster) || p.ctx.Err() != nil {
		return
	}
	p.logger.WarnSometimes("unknown peer", "a connection to the peer port was refused", "from", conn.RemoteAddr(), "error", err)
}

// warnOtherCluster logs that a node of another cluster connected: an address, or a data folder, is wrong somewhere.
func (p *Port) warnOtherCluster(conn net.Conn, id cluster.ID) {
	hint := "an address or cluster.members is wrong, or a restore has left out a member"
	if p.isRetired(id) {
		hint = retiredAdvice
	}
	p.logger.WarnSometimes("other cluster", "a node of another cluster was refused", "from", conn.RemoteAddr(), "its_cluster", id,
		"this_cluster", p.Cluster(), "hint", hint)
}
