package zookeeper

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	looksPerTimeout = 12 // how often a busy connection looks for pings that wait
	maxEarlyPings   = 64 // that one look answers
)

// pingAdmitter is a session that says when a ping may overtake other requests. core/session.Served describes the methods.
type pingAdmitter interface {
	Busy() bool
	HeldUp() bool
	AdmitPing() bool
}

// earlyPings answers the pings that the reader cannot reach, because the session holds up an earlier request. Its timer runs
// only while the connection has other requests than pings.
//
// It answers only pings that have arrived, and each once. The Go client takes the nth reply as proof that its session was
// alive when it sent its nth ping, so a reply in advance could make it believe in a lock for too long.
type earlyPings struct {
	session  pingAdmitter // nil: all pings wait for their turn
	in       *readAhead
	out      *outlet
	interval time.Duration

	timer   atomic.Int32 // one of the constants below
	held    uint8        // a bit for each of the last four looks: the session was held up. Only look uses it
	reached int64        // the number of pings that the reader has read; only the reader uses it
}

const (
	timerOff = iota
	timerOn
	timerNeeded // it is on, and a request has come since the last look
)

// watch makes sure that the timer runs. The reader calls it before it may be held up.
func (e *earlyPings) watch() {
	if e.session != nil && e.timer.Load() != timerNeeded && e.timer.Swap(timerNeeded) == timerOff {
		time.AfterFunc(e.interval, e.look)
	}
}

// look reads ahead and answers pings if the session was held up at two of the last four looks. They need not be in a row,
// because a look can fall between two throttled writes.
func (e *earlyPings) look() {
	needed := e.timer.Swap(timerOn) == timerNeeded
	e.held = e.held << 1 & 0b1111
	if e.session.HeldUp() {
		e.held |= 1
	}
	lasts := bits.OnesCount8(e.held) >= 2
	e.in.want(lasts)
	if lasts {
		e.out.answerPings(e.in.pings.count.Load(), e.session)
	}
	if needed || e.held != 0 || e.session.Busy() || !e.timer.CompareAndSwap(timerOn, timerOff) {
		time.AfterFunc(e.interval, e.look)
	}
}

// reach counts a ping that the reader has read, and reports whether answerPings has already replied to it.
func (e *earlyPings) reach() (answered bool) {
	e.reached++
	return e.reached <= e.out.pings.early.Load()
}

// pingReplies counts the answered pings of a connection.
type pingReplies struct {
	inTurn int64        // replies that the session has made; outlet.mu guards it
	early  atomic.Int64 // the number of the last ping that was answered ahead of its turn
}

// repeats counts the session's reply to a ping, and reports whether answerPings has already replied to that ping.
func (p *pingReplies) repeats() bool {
	p.inTurn++
	return p.inTurn <= p.early.Load()
}

// answerPings answers the open ones among the first pings of the connection, if the session allows it. The replies have no
// zxid, because the client's watches may not be set yet.
func (o *outlet) answerPings(arrived int64, session pingAdmitter) {
	if !o.mu.TryLock() { // the client is getting something else
		return
	}
	defer o.mu.Unlock()
	answered := max(o.pings.inTurn, o.pings.early.Load())
	open := min(arrived-answered, maxEarlyPings)
	if open <= 0 || o.ended != nil || o.closed.Load() || !session.AdmitPing() {
		return
	}
	o.pings.early.Store(answered + open)
	o.ended = o.send(bytes.Repeat(wire.AppendReply(nil, wire.XidPing, &sdk.Message{Kind: sdk.OpPing}), int(open)))
	if o.ended != nil {
		o.startWriter()
	}
}

// The bytes that a server reads ahead of the requests that it can take.
const (
	ownAhead   = 64 << 10 // for a connection, whatever the others hold
	maxAhead   = 16 << 20 // for a connection
	totalAhead = 32 << 20 // for all connections of a port

	aheadChunk    = 4 << 10 // of one read
	chunkOverhead = 64      // that a chunk takes besides its contents
)

// readAhead is the input of a connection, and counts its pings. While the connection's reader is held up, it can read
// in another goroutine, which ends when the reader has caught up, at a limit, or with the socket.
type readAhead struct {
	socket io.Reader
	total  *atomic.Int64 // the sum of held over all connections
	pings  pingCounter   // only the goroutine that has set reading writes to it

	mu      sync.Mutex // guards the fields below
	changed sync.Cond  // a read of the goroutine has ended
	reading bool       // the reader or the goroutine reads the socket
	wanted  bool       // the goroutine continues
	hold    spareHold  // counts held against the budget; may be nil
	chunks  [][]byte
	held    int   // bytes in chunks, with their overhead
	err     error // follows the chunks
}

// spareHold is a hold of package budget, which can grow without waiting.
type spareHold interface {
	sdk.Hold
	TrySet(use sdk.MemoryUse, bytes int) bool
}

func newReadAhead(socket io.Reader, total *atomic.Int64) *readAhead {
	r := &readAhead{socket: socket, total: total}
	r.changed.L = &r.mu
	return r
}

// Read implements io.Reader, for the connection's reader.
func (r *readAhead) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.chunks) == 0 && r.reading {
		r.wanted = false
		r.changed.Wait()
	}
	switch {
	case len(r.chunks) > 0:
		return r.take(p), nil
	case r.err != nil:
		return 0, r.err
	}
	return r.readSocket(p)
}

// readSocket reads once. The caller holds mu, which is free meanwhile.
func (r *readAhead) readSocket(p []byte) (int, error) {
	r.reading = true
	r.mu.Unlock()
	n, err := r.socket.Read(p)
	r.pings.scan(p[:n])
	r.mu.Lock()
	r.reading = false
	return n, err
}

// take moves bytes out of the first chunk. The caller holds mu.
func (r *readAhead) take(p []byte) int {
	n := copy(p, r.chunks[0])
	r.chunks[0] = r.chunks[0][n:]
	r.charge(-n)
	if len(r.chunks[0]) == 0 {
		r.chunks[0], r.chunks = nil, r.chunks[1:]
		r.charge(-chunkOverhead)
	}
	if len(r.chunks) == 0 {
		r.chunks = nil
	}
	return n
}

func (r *readAhead) charge(size int) {
	r.held += size
	r.total.Add(int64(size))
	if r.hold != nil {
		r.hold.Note(sdk.ForWork, r.held)
	}
}

// reserve reports whether the budget has room for one more chunk. The caller holds mu.
func (r *readAhead) reserve() bool {
	return r.hold == nil || r.hold.TrySet(sdk.ForWork, r.held+aheadChunk+chunkOverhead)
}

// want starts or stops reading ahead.
func (r *readAhead) want(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = on
	if r.mayFill() {
		go r.fill()
	}
}

func (r *readAhead) mayFill() bool {
	return r.wanted && !r.reading && r.err == nil && (r.held < ownAhead || r.held < maxAhead && r.total.Load() < totalAhead)
}

func (r *readAhead) fill() {
	buffer := make([]byte, aheadChunk)
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.mayFill() && r.reserve() {
		n, err := r.readSocket(buffer)
		r.changed.Signal()
		if r.err != nil { // it was closed
			return
		}
		if n > 0 {
			r.chunks = append(r.chunks, bytes.Clone(buffer[:n]))
			r.charge(n + chunkOverhead)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) { // the reader meets the deadline itself, unless it sets another
			return
		}
		r.err = err
	}
}

// close frees the memory when the reader has ended.
func (r *readAhead) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.charge(-r.held)
	r.chunks, r.err = nil, errParting
}

// pingCounter follows the frames in a stream of bytes, and counts the pings.
type pingCounter struct {
	count atomic.Int64
	head  [4 + requestHeaderSize]byte // the length and the header of the current frame
	have  int                         // bytes of head
	skip  int                         // bytes of its body that are still to come
}

// scan takes the next bytes. It stops counting at a frame without a header, which ends the connection.
func (c *pingCounter) scan(p []byte) {
	for c.skip >= 0 && len(p) > c.skip {
		n := copy(c.head[c.have:], p[c.skip:])
		p, c.have, c.skip = p[c.skip+n:], c.have+n, 0
		if c.have < len(c.head) {
			return
		}
		c.have, c.skip = 0, max(int(int32(binary.BigEndian.Uint32(c.head[:]))), 0)-requestHeaderSize
		if c.skip == 0 && int32(binary.BigEndian.Uint32(c.head[8:])) == int32(sdk.OpPing) {
			c.count.Add(1)
		}
	}
	if c.skip > 0 {
		c.skip -= len(p)
	}
}
