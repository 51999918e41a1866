package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// On a forwarding stream the follower sends:
//
//	hello   version, 1 byte: 1; term, 8 bytes, big endian; length of the follower's id, 1 byte; the id
//	frames  kind, 1 byte: 1 record, 2 report; length as uvarint; bytes
//
// The leader accepts the stream with one byte, 1, and sends nothing else. It refuses by closing the connection.
const (
	helloVersion = 1
	accepted     = 1
)

// FrameKind says what a frame holds. The numbers are part of the protocol.
type FrameKind byte

// The kinds of frames.
const (
	FrameRecord FrameKind = 1 // a proposal
	FrameReport FrameKind = 2 // what the follower tells the leader about its clients; see Forwarder.Report
)

var errFrame = errors.New("forwarding stream: damaged frame")

func appendHello(dst []byte, from string, term uint64) []byte {
	return appendText(binary.BigEndian.AppendUint64(append(dst, helloVersion), term), from)
}

func readHello(conn net.Conn) (*FollowerStream, error) {
	s, version, err := readAnyHello(conn)
	if err == nil && version != helloVersion {
		return nil, fmt.Errorf("forwarding stream has version %d, which this release does not know", version)
	}
	return s, err
}

func readAnyHello(conn net.Conn) (s *FollowerStream, version byte, err error) {
	var head [9]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, 0, fmt.Errorf("hello of a stream: %w", err)
	}
	if head[0] != helloVersion && head[0] != questionsVersion && head[0] != callsVersion {
		return nil, head[0], nil
	}
	from, err := readText(conn)
	if err != nil {
		return nil, 0, fmt.Errorf("hello of a stream: %w", err)
	}
	return &FollowerStream{From: from, Term: binary.BigEndian.Uint64(head[1:]), conn: conn}, head[0], nil
}

func appendFrame(dst []byte, kind FrameKind, payload []byte) []byte {
	return batch.AppendRecord(append(dst, byte(kind)), payload)
}

// frameReader reads frames into a buffer that it reuses.
type frameReader struct {
	r   *bufio.Reader
	buf []byte
}

// next gives the next frame. The payload is valid until the next call. A frame that was cut off is io.ErrUnexpectedEOF, an
// end between two frames io.EOF.
func (f *frameReader) next() (kind FrameKind, payload []byte, err error) {
	first, err := f.r.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	length, err := binary.ReadUvarint(f.r)
	kind = FrameKind(first)
	switch {
	case errors.Is(err, io.EOF):
		return 0, nil, io.ErrUnexpectedEOF
	case err != nil:
		return 0, nil, err
	case length > batch.MaxLargeRecord, kind != FrameRecord && kind != FrameReport:
		return 0, nil, errFrame
	}
	if err := f.fill(int(length)); err != nil {
		return 0, nil, err
	}
	return kind, f.buf, nil
}

// fill reads length bytes. The buffer grows with the bytes that arrive and not with the announced length.
func (f *frameReader) fill(length int) error {
	const step = 64 << 10
	if f.buf = f.buf[:0]; cap(f.buf) > 1<<20 && length <= step {
		f.buf = nil // do not keep the memory of one large record
	}
	for have := 0; have < length; have = len(f.buf) {
		part := min(length-have, step)
		f.buf = bulk.Grow(f.buf, part)[:have+part]
		if _, err := io.ReadFull(f.r, f.buf[have:]); err != nil {
			return fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
		}
	}
	return nil
}

// Errors of a proposal. The record was not taken, and no other record is lost because of it.
var (
	// ErrNoLeader is returned when no leader is known, or the leader cannot be reached.
	ErrNoLeader = errors.New("no leader")
	// ErrBusy is returned when 64 MiB of records wait already: the disk or the quorum is slower than the clients.
	ErrBusy = errors.New("too many records wait to be replicated")
)

// Forwarder sends the records that are proposed on a follower to the leader of one term, in order, on one connection. It
// connects at once, and tries again until the leader accepts the stream. When the connection breaks later, the Forwarder
// never reconnects: records on their way may be lost, and the node has to say so before it uses another stream.
type Forwarder struct {
	self    string
	term    uint64
	connect func(context.Context) (net.Conn, error)
	changed func()

	mu     sync.Mutex // guards all below
	ready  bool       // the leader has accepted the stream
	used   bool       // a record was taken
	cause  error      // why the stream broke; set once
	queue  []byte     // frames that wait to be written
	queued uint64     // bytes that were ever in queue
	wake   sync.Cond  // for the goroutine that writes: queue is not empty, or the stream broke
	room   batch.Room // until queue is empty, or the stream broke

	cancel context.CancelFunc
	done   chan struct{}
}

// Pauses between two attempts to reach the leader, which may have been elected a moment ago and not be ready.
const (
	MinPause = 5 * time.Millisecond
	MaxPause = 250 * time.Millisecond
)

// ForwardTo starts a Forwarder to the leader of a term, after a pause. self is the id of this node. changed is called when
// the stream is ready, when it breaks, and when an attempt to connect has failed.
func (p *Port) ForwardTo(self string, leader cluster.Member, term uint64, pause time.Duration, changed func()) *Forwarder {
	return newForwarder(self, term, pause, changed, func(ctx context.Context) (net.Conn, error) {
		return p.dial(ctx, kindForward, leader, greetTimeout)
	})
}

func newForwarder(self string, term uint64, pause time.Duration, changed func(), connect func(context.Context) (net.Conn, error)) *Forwarder {
	ctx, cancel := context.WithCancel(context.Background())
	f := &Forwarder{self: self, term: term, connect: connect, changed: changed, cancel: cancel, done: make(chan struct{})}
	f.wake.L = &f.mu
	go f.run(ctx, pause)
	return f
}

// run connects to the leader, starts a second goroutine that writes, and reads to notice the end: the leader sends nothing.
func (f *Forwarder) run(ctx context.Context, pause time.Duration) {
	defer close(f.done)
	if !sleep.For(ctx, pause) {
		return
	}
	conn := f.connectUntilAccepted(ctx)
	if conn == nil {
		return
	}
	defer context.AfterFunc(ctx, func() { abort(conn) })() // ends the read below
	f.setReady()
	var writer sync.WaitGroup
	writer.Go(func() { f.write(conn) })
	_, err := conn.Read(make([]byte, 1))
	if err == nil {
		err = errors.New("the leader sent an unexpected byte")
	}
	f.breakOff(fmt.Errorf("stream to the leader: %w", err))
	abort(conn) // ends a write that waits for the leader
	writer.Wait()
}

// connectUntilAccepted is nil when ctx ends.
func (f *Forwarder) connectUntilAccepted(ctx context.Context) net.Conn {
	for pause := MinPause; ; pause = min(2*pause, MaxPause) {
		if conn, err := f.tryConnect(ctx); err == nil {
			return conn
		}
		f.changed() // another node may lead by now
		if !sleep.For(ctx, pause) {
			return nil
		}
	}
}

// tryConnect connects, says hello, and waits until the leader accepts the stream.
func (f *Forwarder) tryConnect(ctx context.Context) (net.Conn, error) {
	conn, err := f.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := f.sayHello(conn); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func (f *Forwarder) sayHello(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return err
	}
	if _, err := conn.Write(appendHello(nil, f.self, f.term)); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return err
	}
	if answer[0] != accepted {
		return fmt.Errorf("the leader answered with %d", answer[0])
	}
	return conn.SetDeadline(time.Time{})
}

// write sends everything that waits in one call, while the next records are queued.
func (f *Forwarder) write(conn net.Conn) {
	var spare []byte
	for {
		frames := f.takeQueue(spare)
		if frames == nil {
			return
		}
		if _, err := conn.Write(frames); err != nil {
			_ = conn.Close() // run notices it and notes the error
			return
		}
		if spare = frames[:0]; cap(spare) > 1<<20 {
			spare = nil
		}
	}
}

// takeQueue waits for frames, takes all of them, and leaves the spare buffer for the next ones. It is nil when the stream
// broke.
func (f *Forwarder) takeQueue(spare []byte) (frames []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.queue) == 0 && f.cause == nil {
		f.wake.Wait()
	}
	f.mu.Unlock()
	runtime.Gosched() // lets other goroutines propose first: a system call costs more than a few more records in it
	f.mu.Lock()
	if f.cause != nil {
		return nil
	}
	frames, f.queue = f.queue, spare
	f.room.Release()
	return frames
}

// Propose queues a record for the leader.
func (f *Forwarder) Propose(record []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.ready || f.cause != nil:
		return ErrNoLeader
	case !batch.Fits(len(f.queue), len(record)):
		return ErrBusy
	}
	f.used = true
	f.enqueue(FrameRecord, record)
	return nil
}

// Report queues a report for the leader. It is false when the queue is full or the stream is not ready: the report is
// dropped.
func (f *Forwarder) Report(data []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ready || f.cause != nil || len(f.queue)+len(data) > batch.MaxQueued {
		return false
	}
	f.enqueue(FrameReport, data)
	return true
}

func (f *Forwarder) enqueue(kind FrameKind, payload []byte) {
	before := len(f.queue)
	f.queue = appendFrame(f.queue, kind, payload)
	f.queued += uint64(len(f.queue) - before)
	f.wake.Signal()
}

// Queued returns how many bytes of frames the Forwarder has taken since it began.
func (f *Forwarder) Queued() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.queued
}

// Break breaks the stream as an error of its connection would. The owner still has to call Close.
func (f *Forwarder) Break(cause error) { f.breakOff(cause) }

// Room gives a channel that is closed when callers that got ErrBusy should try again.
func (f *Forwarder) Room() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ready || f.cause != nil || len(f.queue) < batch.Resume {
		return batch.Free
	}
	return f.room.Wait()
}

func (f *Forwarder) setReady() {
	f.mu.Lock()
	f.ready = true
	f.mu.Unlock()
	f.changed()
}

// Ready reports whether the leader has accepted the stream.
func (f *Forwarder) Ready() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ready
}

// Err says why the stream broke; nil while it works, or is not ready yet.
func (f *Forwarder) Err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cause
}

func (f *Forwarder) breakOff(cause error) {
	f.mu.Lock()
	first := f.cause == nil
	if first {
		f.cause = cause
		f.wake.Broadcast()
		f.room.Release()
	}
	f.mu.Unlock()
	if first {
		f.changed()
	}
}

// Close ends the stream, waits for its goroutines, and reports whether it ever took a record.
func (f *Forwarder) Close(cause error) (used bool) {
	f.breakOff(cause)
	f.cancel()
	<-f.done
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used
}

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
