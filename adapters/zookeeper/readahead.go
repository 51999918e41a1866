package zookeeper

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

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
