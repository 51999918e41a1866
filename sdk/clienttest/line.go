package clienttest

import (
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// errLost is what a client reads in place of a lost reply.
var errLost = errors.New("connection broken in place of a reply")

// longest is the longest frame between a client and the server.
const longest = 64 << 20

// line is a connection of a client that looks at the requests and replies.
type line struct {
	net.Conn
	host    *host
	replies *wire.Reader
	rest    []byte // of the reply that is being read
	out     []byte // of a request that was not written whole
	opened  bool   // the connect request was written

	mu     sync.Mutex     // guards doomed
	doomed map[int32]bool // requests whose replies are lost
}

func newLine(nc net.Conn, h *host) *line {
	return &line{Conn: nc, host: h, replies: wire.NewReader(nc, longest), doomed: map[int32]bool{}}
}

// Write implements net.Conn. It asks what happens to each request.
func (l *line) Write(b []byte) (int, error) {
	for _, r := range l.requests(b) {
		switch l.host.fate(r.Kind) {
		case LoseRequest:
			l.Close()
			return 0, errLost
		case LoseReply:
			l.doom(r.Xid)
		}
	}
	return l.Conn.Write(b)
}

// requests are the headers of the requests that b completes.
func (l *line) requests(b []byte) (headers []wire.RequestHeader) {
	l.out = append(l.out, b...)
	for len(l.out) >= 4 {
		size := 4 + int(binary.BigEndian.Uint32(l.out))
		if len(l.out) < size {
			break
		}
		if h, _, err := wire.DecodeRequestHeader(l.out[4:size]); err == nil && l.opened {
			headers = append(headers, h)
		}
		l.opened = true // the first frame asks for the session
		l.out = l.out[size:]
	}
	return headers
}

func (l *line) doom(xid int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doomed[xid] = true
}

// Read implements net.Conn.
func (l *line) Read(b []byte) (int, error) {
	if len(l.rest) == 0 {
		frame, err := l.replies.Next()
		if err != nil {
			return 0, err
		}
		if h, _, err := wire.DecodeReplyHeader(frame); err == nil && l.loses(h.Xid) {
			l.Close()
			return 0, errLost
		}
		l.rest = append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	}
	n := copy(b, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

// SetReadDeadline implements net.Conn. The simulated network refuses a deadline once the server has hung up. TCP does not,
// and the client must still get the replies that the line has buffered.
func (l *line) SetReadDeadline(t time.Time) error {
	_ = l.Conn.SetReadDeadline(t) // after an error the next read of the network fails at once
	return nil
}

func (l *line) loses(xid int32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doomed[xid]
}
