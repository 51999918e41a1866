package peer

import (
	"bufio"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// FollowerStream is the leader's end of a follower's forwarding stream. Its handler calls Accept within some seconds and
// then reads frames, or it returns, which closes the stream: the follower tries again later.
type FollowerStream struct {
	From string // id of the follower
	Term uint64 // in which the follower believes that this node leads

	conn   net.Conn
	frames frameReader
	read   atomic.Uint64
}

// countingReader adds the bytes that it reads to a counter.
type countingReader struct {
	from  io.Reader
	count *atomic.Uint64
}

// Read implements io.Reader.
func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.count.Add(uint64(n))
	return n, err
}

// BytesRead returns how many bytes of frames have arrived. Any goroutine may call it.
func (s *FollowerStream) BytesRead() uint64 { return s.read.Load() }

// NewFollowerStream makes the leader's end of a stream whose connection exists already, for tests.
func NewFollowerStream(from string, term uint64, conn net.Conn) *FollowerStream {
	return &FollowerStream{From: from, Term: term, conn: conn}
}

// Accept tells the follower that it may send.
func (s *FollowerStream) Accept() error {
	if _, err := s.conn.Write([]byte{accepted}); err != nil {
		return err
	}
	s.frames.r = bufio.NewReaderSize(countingReader{s.conn, &s.read}, 64<<10)
	return s.conn.SetDeadline(time.Time{})
}

// Next gives the next frame. The payload is valid until the next call.
func (s *FollowerStream) Next() (FrameKind, []byte, error) { return s.frames.next() }

// Close closes the stream; a call of Next returns then. Any goroutine may call it.
func (s *FollowerStream) Close() { _ = s.conn.Close() }
