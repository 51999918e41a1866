// Package spool keeps a reader that is slow, or a disk that hangs, from holding up the server that writes its log there.
//
// A [Writer] keeps lines in memory, and its goroutine writes them. A [Gauge] tells how such a goroutine fares; the audit log
// has one too.
package spool

import (
	"bytes"
	"io"
	"sync"
)

// maxWaiting is how many bytes may wait for the goroutine. It may hold as many again that it is writing.
const maxWaiting = 1 << 20

// Writer is an io.Writer that never waits. When too much waits, it drops the oldest lines, so that the last words of a
// server get out. Many goroutines may use it.
type Writer struct {
	Gauge

	notice func(dropped uint64) []byte
	wake   chan struct{} // of capacity one: there are lines, or the writer is closed
	ended  chan struct{} // closed when the goroutine ends

	mu      sync.Mutex // guards all below
	waiting [][]byte
	size    int    // of waiting, in bytes
	dropped uint64 // lines that the goroutine does not know of yet
	closed  bool

	// Only the goroutine uses these.
	to     io.Writer
	untold uint64 // dropped lines that no notice has counted yet
	cutOff bool   // a failed write has left half a line
}

// New returns a writer whose goroutine writes to the given one until Close. notice returns the line that stands in place of
// dropped ones; if it is nil, there is no such line.
func New(to io.Writer, notice func(dropped uint64) []byte) *Writer {
	w := &Writer{to: to, notice: notice, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	go w.run()
	return w
}

// Write implements io.Writer. It treats each call as one line, and never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting, w.size = append(w.waiting, bytes.Clone(line)), w.size+len(line)
	for w.size > maxWaiting && len(w.waiting) > 1 {
		w.size -= len(w.waiting[0])
		w.waiting[0], w.waiting = nil, w.waiting[1:]
		w.dropped++
		w.Drop(1)
	}
	w.signal()
	return len(line), nil
}

// Close waits until the lines are written, but no longer than Gauge.Await does. A goroutine that is blocked then ends when
// its write returns and it has written the rest, or with the process.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.signal()
	w.Await(w.ended)
}

func (w *Writer) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *Writer) run() {
	defer close(w.ended)
	for range w.wake {
		w.mu.Lock()
		lines, closed := w.waiting, w.closed
		w.untold += w.dropped
		w.waiting, w.size, w.dropped = nil, 0, 0
		w.mu.Unlock()
		for _, line := range lines {
			w.tell()
			if !w.write(line) {
				w.untold++
				w.Drop(1)
			}
		}
		if closed {
			w.tell()
			return
		}
	}
}

// tell writes the notice about dropped lines, if one is due.
func (w *Writer) tell() {
	if w.untold > 0 && w.notice != nil && w.write(w.notice(w.untold)) {
		w.untold = 0
	}
}

// write writes one line, and reports whether that has worked. Lines are written one by one, because only a short write to a
// pipe is never mixed with those of others.
func (w *Writer) write(line []byte) bool {
	if w.cutOff {
		line = append([]byte{'\n'}, line...)
	}
	w.Begin()
	n, err := w.to.Write(line)
	w.End(err)
	if n > 0 {
		w.cutOff = err != nil && line[n-1] != '\n'
	}
	return err == nil
}
