package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// An append stream carries the early appends and commit notices of one term to one follower. Numbers have 8 bytes unless
// stated otherwise, and are big endian. The leader sends:
//
//	hello     as on a forwarding stream, with the leader's id; length of the leader's address, 1 byte; the address
//	messages  index and term of the entry before; commit index; length of the entries, 4 bytes; the entries, as
//	          disk.AppendFramed writes them. A message without entries is a commit notice. Two high bits of
//	          the length are flags: flagStored, flagSums
//
// The follower does not reply to notices, and may reply to several other messages at once:
//
//	ack       index and term of the last entry; the follower's term; 1 byte of flags: ackStored, ackExtended, ackSums
const (
	messageHead = 3*8 + 4
	ackSize     = 3*8 + 1
)

// The flags of an ack. A leader ignores all others.
const (
	ackStored   = 1 // the entries are on the follower's disk
	ackExtended = 4 // the follower knows the flags of a message; the leader sets none before it has read this
	ackSums     = 8 // the follower knows flagSums too
)

const (
	flagStored = 1 << 30 // the message has no entries and is a stored notice, see stored_notices.go
	flagSums   = 1 << 29 // each entry is followed by its checksum (package entrysum)
)

// maxStreamed is the length of the entries of one message at most. The leader leaves entries with more than
// batch.MaxRecord bytes of data to raft.
const maxStreamed = batch.MaxRecord + 1<<20

var errMessage = errors.New("append stream: damaged message")

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// number is the i-th number in b.
func number(b []byte, i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }

func appendEntry(dst []byte, e *raft.Log) []byte {
	return disk.AppendFramed(dst, disk.Stored{Index: e.Index, Term: e.Term, Kind: disk.Kind(e.Type), At: e.AppendedAt, Data: e.Data})
}

func entryOf(s disk.Stored, sum []byte) *raft.Log {
	return &raft.Log{Index: s.Index, Term: s.Term, Type: raft.LogType(s.Kind), AppendedAt: s.At, Data: s.Data, Extensions: sum}
}

func appendMessage(dst []byte, req *raft.AppendEntriesRequest, withSums bool) []byte {
	dst = append(appendNumbers(dst, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex), 0, 0, 0, 0)
	start := len(dst)
	for _, e := range req.Entries {
		dst = appendEntry(dst, e)
		if withSums {
			dst = append(dst, e.Extensions...)
		}
	}
	length := uint32(len(dst) - start)
	if withSums && length > 0 {
		length |= flagSums
	}
	if hasMark(req, storedMark) {
		length |= flagStored
	}
	binary.BigEndian.PutUint32(dst[start-4:], length)
	return dst
}

// readMessage reads the next message of the leader that the header names.
func readMessage(from *frameReader, header raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, error) {
	if err := from.fill(messageHead); err != nil {
		return nil, err
	}
	req := &header
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = number(from.buf, 0), number(from.buf, 1), number(from.buf, 2)
	length := binary.BigEndian.Uint32(from.buf[messageHead-4:])
	if length == flagStored {
		return mark(req, storedMark), nil
	}
	sumSize := 0
	if length&flagSums != 0 && length != flagSums { // no leader sets the flag without entries
		length, sumSize = length-flagSums, entrysum.Size
	}
	if length > maxStreamed {
		return nil, errMessage
	}
	if err := from.fill(int(length)); err != nil {
		return nil, err
	}
	for data := slices.Clone(from.buf); len(data) > 0; {
		e, rest, err := disk.DecodeFramed(data)
		if err != nil || len(rest) < sumSize || e.Term != req.Term || e.Index != req.PrevLogEntry+1+uint64(len(req.Entries)) {
			return nil, errMessage
		}
		req.Entries = append(req.Entries, entryOf(e, rest[:sumSize:sumSize]))
		data = rest[sumSize:]
	}
	if err := entrysum.Receive(req.Entries); err != nil {
		return nil, fmt.Errorf("%w: %w", errMessage, err)
	}
	return req, nil
}

func appendAck(dst []byte, a ack) []byte {
	var flags byte
	if a.success {
		flags |= ackStored
	}
	if a.extended {
		flags |= ackExtended
	}
	if a.sums {
		flags |= ackSums
	}
	return append(appendNumbers(dst, a.end.index, a.end.term, a.term), flags)
}

func readAck(from io.Reader) (ack, error) {
	b := make([]byte, ackSize)
	_, err := io.ReadFull(from, b)
	flags := b[ackSize-1]
	return ack{
		end: position{number(b, 0), number(b, 1)}, term: number(b, 2),
		success: flags&ackStored != 0, extended: flags&ackExtended != 0, sums: flags&ackSums != 0,
	}, err
}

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

// serveAppends is the follower's end of an append stream. An append stream is one of raft's connections, see AllowRaft.
func (p *Port) serveAppends(conn net.Conn) {
	defer abort(conn)
	t := p.transport.Load()
	if t == nil || !p.RaftAllowed() {
		return
	}
	hello, err := readHello(conn)
	if err != nil {
		p.warnUnknown(conn, err)
		return
	}
	addr, err := readText(conn)
	if err != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	if err := t.receive(conn, markEarly(leaderHeader(hello.From, addr, hello.Term))); errors.Is(err, errMessage) {
		p.warnUnknown(conn, err)
	}
}

// receive reads a leader's messages until the connection breaks or the transport is closed. A second goroutine gives them
// to raft and writes the acks, so Received learns of entries and commits while raft writes to the disk.
func (t *Transport) receive(conn net.Conn, header raft.AppendEntriesRequest) error {
	var passing sync.WaitGroup
	defer passing.Wait()
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { abort(conn) })
	toRaft := newRelay()
	passing.Go(func() {
		toRaft.run(ctx, t.wrap(t.self, t.appendHere), func(a ack) {
			a.extended, a.sums = true, true
			if _, err := conn.Write(appendAck(make([]byte, 0, ackSize), a)); err != nil {
				abort(conn)
			}
			if a.success { // after the ack, which should reach the leader before a client that this node answers
				t.Received.noteWritten(a.term, a.end.index)
			}
		})
	})
	for from := (&frameReader{r: bufio.NewReaderSize(conn, 64<<10)}); ; {
		req, err := readMessage(from, header)
		if err == nil && t.ownCondition().Paused {
			err = errPaused
		}
		if err != nil {
			abort(conn)
			toRaft.finish() // in the election that may follow, this node's log should be as long as the others
			passing.Wait()
			return err
		}
		if t.Received.Note(req); !hasMark(req, storedMark) {
			probe.Count(probe.AppendStream)
			toRaft.send(req)
		}
	}
}

// appendHere is the Append for the raft of this node.
func (t *Transport) appendHere(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	limitCommit(req)
	replies := make(chan raft.RPCResponse, 1)
	select {
	case t.messages <- raft.RPC{Command: req, RespChan: replies}:
	case <-t.ctx.Done():
		return raft.ErrTransportShutdown
	}
	select {
	case reply := <-replies:
		if r, ok := reply.Response.(*raft.AppendEntriesResponse); ok {
			*resp = *r
		}
		return reply.Error
	case <-t.ctx.Done():
		return raft.ErrTransportShutdown
	}
}

// Append gives one AppendEntries message to the raft of a follower, and waits for the reply.
type Append func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// ack is a follower's reply to all early appends up to an entry.
type ack struct {
	end      position
	success  bool
	term     uint64 // of the follower; 0 when the message or its reply was lost
	extended bool   // see ackExtended
	sums     bool   // see ackSums
}

// relay passes the early appends and commit notices of one leader to the raft of a follower, one message at a time. It
// joins the messages that arrive meanwhile, so a follower with a slow disk writes many entries at once. The leader sends no
// more while many bytes are unacknowledged (maxEarlyBytes).
type relay struct {
	filled chan struct{} // of capacity one: the queue has grown

	mu       sync.Mutex // guards all below
	queue    []*raft.AppendEntriesRequest
	bytes    int  // of the entries in the last message of the queue
	finished bool // no message follows
}

func newRelay() *relay { return &relay{filled: make(chan struct{}, 1)} }

// send implements sender.
func (r *relay) send(req *raft.AppendEntriesRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.join(req) {
		req.Entries = slices.Clip(req.Entries) // the leader gives the same list to every follower
		r.queue, r.bytes = append(r.queue, req), dataSize(req.Entries)
	}
	signal(r.filled)
}

// join makes one message of req and the last one in the queue, if it can. The caller holds mu.
func (r *relay) join(req *raft.AppendEntriesRequest) bool {
	if len(r.queue) == 0 {
		return false
	}
	last, size := r.queue[len(r.queue)-1], dataSize(req.Entries)
	commit := max(last.LeaderCommitIndex, req.LeaderCommitIndex)
	switch {
	case len(last.Entries) == 0:
		*last = *req
		last.Entries, r.bytes = slices.Clip(req.Entries), size
	case len(req.Entries) == 0:
	case endOf(last.Entries).index == req.PrevLogEntry && r.bytes+size <= maxMessage:
		last.Entries, r.bytes = append(last.Entries, req.Entries...), r.bytes+size
	default:
		return false
	}
	last.LeaderCommitIndex = commit
	return true
}

// finish makes run pass on what waits, and then return.
func (r *relay) finish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = true
	signal(r.filled)
}

// take removes the oldest message; nil when there is none.
func (r *relay) take() (req *raft.AppendEntriesRequest, finished bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return nil, r.finished
	}
	req = r.queue[0]
	r.queue = slices.Delete(r.queue, 0, 1)
	return req, false
}

// run passes messages on until ctx ends or the relay is finished, and reports the reply to each one that has entries.
func (r *relay) run(ctx context.Context, pass Append, replied func(ack)) {
	for ctx.Err() == nil {
		req, finished := r.take()
		if finished {
			return
		}
		if req == nil {
			select {
			case <-r.filled:
			case <-ctx.Done():
			}
			continue
		}
		var resp raft.AppendEntriesResponse
		if err := pass(req, &resp); err != nil {
			resp = raft.AppendEntriesResponse{}
		}
		if len(req.Entries) > 0 {
			replied(ack{end: endOf(req.Entries), success: resp.Success, term: resp.Term})
		}
	}
}

func dataSize(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += len(entry.Data)
	}
	return bytes
}

// signal leaves a token in a channel of capacity one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
