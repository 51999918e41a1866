package peer

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// The goroutine that has a message writes it to the connection itself: another goroutine would often run only after the
// leader's disk write has begun, or after the client has got its reply. That write must not wait for a follower that has
// gone. So it is made only while all that the follower has not acknowledged fits into the kernel's send buffer.
const (
	sendBuffer      = 16 << 10 // the least that a connection has; on Linux 64 KiB do not fit when TLS splits them
	messageOverhead = 2 << 10  // more than the kernel needs for a message besides its bytes
)

// appendStream is the leader's end of an append stream.
type appendStream struct {
	conn   net.Conn
	filled chan struct{} // of capacity one: the goroutine that writes has work
	sums   atomic.Bool   // the follower takes checksums, see ackSums

	mu      sync.Mutex // guards all below
	queue   []byte     // messages that are not written yet
	notice  bool       // the queue ends with a commit notice
	writing bool       // the goroutine that writes has messages, and later ones must follow them
	sent    int64      // bytes of all messages, with their overhead
	acked   int64      // of these, the bytes that the follower is known to have read
	unacked []sentAppend
}

// sentAppend is a message with entries.
type sentAppend struct {
	index uint64 // of its last entry
	sent  int64  // appendStream.sent behind it
}

func newAppendStream(conn net.Conn) *appendStream {
	return &appendStream{conn: conn, filled: make(chan struct{}, 1)}
}

// send implements sender.
func (s *appendStream) send(req *raft.AppendEntriesRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	notice := len(req.Entries) == 0 && !hasMark(req, storedMark)
	if s.notice && notice {
		s.queue = appendMessage(s.queue[:len(s.queue)-messageHead], req, false) // the newer notice replaces the one that waits
		return
	}
	before := len(s.queue)
	s.queue = appendMessage(s.queue, req, s.sums.Load() && !slices.ContainsFunc(req.Entries, lacksSum))
	s.sent += int64(len(s.queue)-before) + messageOverhead
	if len(req.Entries) > 0 {
		if s.unacked = append(s.unacked, sentAppend{endOf(req.Entries).index, s.sent}); len(s.unacked) == 1 {
			s.expectAck(int64(len(s.queue)))
		}
	}
	if s.writing || s.sent-s.acked > sendBuffer {
		s.writing, s.notice = true, notice
		signal(s.filled)
		return
	}
	s.write(s.queue)
	s.queue = s.queue[:0]
}

func lacksSum(entry *raft.Log) bool { return len(entry.Extensions) == 0 }

// dueAfter is when a follower behind the slowest line must have read and acknowledged a number of bytes.
func dueAfter(bytes int64) time.Time {
	return time.Now().Add(rpcTimeout + time.Duration(bytes/slowestLine)*time.Second)
}

// expectAck limits the time until the next ack. The call fails only on a closed connection, which run notices.
func (s *appendStream) expectAck(bytes int64) { _ = s.conn.SetReadDeadline(dueAfter(bytes)) }

// write closes the connection after an error, which ends run.
func (s *appendStream) write(messages []byte) {
	err := s.conn.SetWriteDeadline(dueAfter(int64(len(messages))))
	if err == nil {
		_, err = s.conn.Write(messages)
	}
	if err != nil {
		abort(s.conn)
	}
}

// run reads acks until the connection breaks or ctx ends. It starts the goroutine that writes, and waits for its end.
func (s *appendStream) run(ctx context.Context, replied func(ack)) {
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { abort(s.conn) })
	writer.Go(func() { s.writeQueue(ctx) })
	for {
		a, err := readAck(s.conn)
		if err != nil {
			return
		}
		s.sums.Store(a.sums)
		s.noteAck(a.end.index)
		replied(a)
	}
}

// noteAck notes that the follower has read the stream up to an entry.
func (s *appendStream) noteAck(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for ; n < len(s.unacked) && s.unacked[n].index <= index; n++ {
		s.acked = s.unacked[n].sent
	}
	if s.unacked = s.unacked[n:]; len(s.unacked) > 0 {
		s.expectAck(s.unacked[0].sent - s.acked)
	} else {
		_ = s.conn.SetReadDeadline(time.Time{})
	}
}

// writeQueue writes the messages that send has left in the queue, until ctx ends.
func (s *appendStream) writeQueue(ctx context.Context) {
	var messages []byte
	for {
		if messages = s.takeQueue(messages); len(messages) > 0 {
			s.write(messages)
			continue
		}
		select {
		case <-s.filled:
		case <-ctx.Done():
			return
		}
	}
}

// takeQueue takes all messages that wait, and leaves the spare buffer for the next ones.
func (s *appendStream) takeQueue(spare []byte) (messages []byte) {
	if cap(spare) > 1<<20 {
		spare = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	messages, s.queue = s.queue, spare[:0]
	s.writing, s.notice = len(messages) > 0, false
	return messages
}

// abort closes a connection at once. Closing its TLS would first write to it, and could wait.
func abort(conn net.Conn) {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secure.NetConn()
	}
	_ = conn.Close()
}
