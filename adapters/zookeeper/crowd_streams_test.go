//go:build unix

package zookeeper_test

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// streams carries any number of connections over one socket, with one system call for each write. A frame is the number of
// the stream and a length, 4 bytes each, and the data. The first frame of a stream opens it, and an empty one closes it.
// (hashicorp/yamux spins for minutes when a session with 30,000 streams ends.)
type streams struct {
	net.Conn
	accepted chan net.Conn
	ended    chan struct{}

	mu   sync.Mutex // guards all below
	open map[uint32]*stream
	last uint32
}

// newStreams starts a goroutine that ends with the socket.
func newStreams(socket net.Conn) *streams {
	s := &streams{Conn: socket, accepted: make(chan net.Conn, 1<<18), ended: make(chan struct{}), open: map[uint32]*stream{}}
	go func() {
		for in := bufio.NewReader(socket); s.receive(in) == nil; {
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.ended)
		for _, c := range s.open {
			c.change(func() { c.closed = true })
		}
		s.open = nil
	}()
	return s
}

func (s *streams) receive(in io.Reader) error {
	var head [8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err
	}
	id, data := binary.BigEndian.Uint32(head[:]), make([]byte, binary.BigEndian.Uint32(head[4:]))
	_, err := io.ReadFull(in, data)
	s.mu.Lock()
	c, opens := s.open[id], id > s.last
	if opens {
		c = s.add()
	}
	s.mu.Unlock()
	if opens {
		s.accepted <- c
	} else if c != nil {
		c.change(func() { c.unread, c.closed = append(c.unread, data...), c.closed || len(data) == 0 })
	}
	return err
}

// add makes the next stream. The caller holds mu.
func (s *streams) add() *stream {
	s.last++
	c := &stream{Conn: s.Conn, all: s, id: s.last}
	c.changed.L = &c.mu
	s.open[c.id] = c
	return c
}

func (s *streams) Open() (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		return nil, net.ErrClosed
	}
	c := s.add()
	_, err := c.Write(nil)
	return c, err
}

func (s *streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ended:
		return nil, net.ErrClosed
	}
}

func (s *streams) Addr() net.Addr { return s.LocalAddr() }

// stream is one of the connections. It heeds only a deadline that has passed already.
type stream struct {
	net.Conn // the socket
	all      *streams
	id       uint32

	mu           sync.Mutex // guards all below
	changed      sync.Cond
	unread       []byte
	closed, late bool
}

func (c *stream) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	c.changed.Broadcast()
}

func (c *stream) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; len(c.unread) == 0; c.changed.Wait() {
		if c.closed {
			return 0, io.EOF
		}
		if c.late {
			return 0, os.ErrDeadlineExceeded
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *stream) Write(p []byte) (int, error) {
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(p)), uint64(c.id)<<32|uint64(len(p)))
	_, err := c.Conn.Write(append(head, p...))
	return len(p), err
}

func (c *stream) Close() (err error) {
	c.all.mu.Lock()
	delete(c.all.open, c.id)
	c.all.mu.Unlock()
	var was bool
	if c.change(func() { was, c.closed = c.closed, true }); !was {
		_, err = c.Write(nil)
	}
	return err
}

func (c *stream) SetReadDeadline(t time.Time) error {
	c.change(func() { c.late = !t.IsZero() && t.Before(time.Now()) })
	return nil
}
func (c *stream) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *stream) SetWriteDeadline(time.Time) error { return nil }
