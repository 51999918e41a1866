package simnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

var _ net.Conn = socket{}

// socket is one end of a connection. Its errors are those of net.Pipe.
type socket struct {
	conn    *connection
	in, out *line
}

// Read implements net.Conn.
func (s socket) Read(p []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for in := s.in; ; in.reading.Wait() {
		switch {
		case s.out.closed:
			return 0, io.ErrClosedPipe
		case s.conn.ended:
			return 0, io.EOF
		case in.reading.late():
			return 0, os.ErrDeadlineExceeded
		case !in.arrived:
			continue
		}
		n := copy(p, in.parts[0])
		if in.parts[0] = in.parts[0][n:]; len(in.parts[0]) == 0 {
			in.parts, in.due, in.arrived = in.parts[1:], in.due[1:], false
			in.writing.Broadcast()
			in.advance()
		}
		return n, nil
	}
}

// Write implements net.Conn.
func (s socket) Write(p []byte) (n int, err error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	out := s.out
	for out.busy {
		out.writing.Wait()
	}
	out.busy = true
	defer func() { out.busy = false; out.writing.Broadcast() }()
	for {
		switch {
		case out.closed || s.conn.ended:
			return n, io.ErrClosedPipe
		case out.writing.late():
			return n, os.ErrDeadlineExceeded
		case n == len(p):
			return n, nil
		case len(out.parts) >= buffered:
			out.writing.Wait()
			continue
		}
		part := p[n:min(len(p), n+maxPart)]
		if t, offset := s.conn.network.pull(out.way.from, part); t != nil {
			part, out.trigger, out.ahead = part[:offset], t, len(out.parts)+1
			if out.arrived {
				out.ahead--
			}
		}
		out.parts, n = append(out.parts, bytes.Clone(part)), n+len(part)
		out.due = append(out.due, time.Now().Add(s.conn.network.oneWay(out.way)))
		out.advance()
	}
}

// Close implements net.Conn. The other side still gets what was written.
func (s socket) Close() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.out.closed = true
	s.in.reading.Broadcast()
	s.out.writing.Broadcast()
	if s.in.arrived {
		s.conn.end()
	}
	s.out.advance()
	return nil
}

// SetDeadline implements net.Conn.
func (s socket) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (s socket) SetReadDeadline(t time.Time) error { return s.setDeadline(&s.in.reading, t) }

// SetWriteDeadline implements net.Conn.
func (s socket) SetWriteDeadline(t time.Time) error { return s.setDeadline(&s.out.writing, t) }

func (s socket) setDeadline(w *waiter, t time.Time) error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.out.closed || s.conn.ended {
		return io.ErrClosedPipe
	}
	w.deadline = t
	w.arm()
	return nil
}

// LocalAddr implements net.Conn.
func (s socket) LocalAddr() net.Addr { return address(Addr(s.out.way.from)) }

// RemoteAddr implements net.Conn.
func (s socket) RemoteAddr() net.Addr { return address(Addr(s.out.way.to)) }

// waiter is where the readers or the writers of a line wait. connection.mu guards it.
type waiter struct {
	sync.Cond
	deadline time.Time   // zero: none
	timer    *time.Timer // wakes the waiting goroutines
	wakesAt  time.Time   // zero while the timer is not set
}

// late reports whether the deadline has passed.
func (w *waiter) late() bool { return !w.deadline.IsZero() && !time.Now().Before(w.deadline) }

// arm sets the timer, unless it fires before the deadline anyway. Raft moves the deadline with each message.
func (w *waiter) arm() {
	if w.deadline.IsZero() || !w.wakesAt.IsZero() && !w.deadline.Before(w.wakesAt) {
		return
	}
	if w.wakesAt = w.deadline; w.timer == nil {
		w.timer = time.AfterFunc(time.Until(w.deadline), w.wake)
	} else {
		w.timer.Reset(time.Until(w.deadline))
	}
}

// wake wakes the waiting goroutines if the deadline has passed, and otherwise sets the timer again.
func (w *waiter) wake() {
	w.L.Lock()
	defer w.L.Unlock()
	if w.wakesAt = (time.Time{}); w.late() {
		w.Broadcast()
	} else {
		w.arm()
	}
}

// stop wakes the waiting goroutines when the connection has ended.
func (w *waiter) stop() {
	if w.deadline = (time.Time{}); w.timer != nil {
		w.timer.Stop()
	}
	w.Broadcast()
}
