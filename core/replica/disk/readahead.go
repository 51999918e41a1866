package disk

import "io"

// A readAhead has aheadPieces buffers. They grow from firstPiece to largestPiece bytes, so small streams stay cheap.
const (
	aheadPieces  = 8
	firstPiece   = 16 << 10
	largestPiece = 1 << 20
)

// readAhead reads a stream in a goroutine, ahead of its caller. It hands over large pieces, because waking a thread for each
// block of zstd leaves the processors idle for a third of the time. One goroutine may use it.
type readAhead struct {
	from   io.ReadCloser
	empty  chan []byte // closed by Close
	filled chan []byte // closed when the goroutine ends
	err    error       // why it has ended; set before filled is closed

	piece []byte // being read
	at    int    // in piece
}

// newReadAhead starts the goroutine. It ends at the first error of from, or by Close.
func newReadAhead(from io.ReadCloser) *readAhead {
	r := &readAhead{from: from, empty: make(chan []byte, aheadPieces), filled: make(chan []byte, aheadPieces)}
	for range aheadPieces - 1 { // the first Read adds the last
		r.empty <- nil
	}
	go r.fill(r.empty)
	return r
}

func (r *readAhead) fill(empty <-chan []byte) {
	defer close(r.filled)
	size := firstPiece
	for piece := range empty {
		if len(piece) < size {
			piece = make([]byte, size)
		}
		have := 0
		for n := 0; have < len(piece) && r.err == nil; have += n {
			n, r.err = r.from.Read(piece[have:])
		}
		if r.filled <- piece[:have]; r.err != nil {
			return
		}
		size = min(2*size, largestPiece)
	}
	r.err = io.ErrClosedPipe
}

// Read implements io.Reader.
func (r *readAhead) Read(p []byte) (int, error) {
	for r.at == len(r.piece) {
		next, ok := <-r.filled
		if !ok {
			return 0, r.err
		}
		r.empty <- r.piece
		r.piece, r.at = next, 0
	}
	n := copy(p, r.piece[r.at:])
	r.at += n
	return n, nil
}

// Close waits for the end of the goroutine, and closes the stream.
func (r *readAhead) Close() error {
	if r.empty != nil {
		close(r.empty)
		r.empty = nil
	}
	for open := true; open; {
		_, open = <-r.filled
	}
	return r.from.Close()
}
