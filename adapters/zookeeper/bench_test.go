package zookeeper_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// BenchmarkGetData is the adapter alone: the host has one node and one lock. Client and server share the machine.
func BenchmarkGetData(b *testing.B) {
	for _, window := range []int{1, 32, 256} {
		for _, plain := range []bool{false, true} {
			b.Run(fmt.Sprintf("window=%d/plain=%t", window, plain), func(b *testing.B) {
				host := newFakeHost()
				host.plain = plain
				host.nodes["/a"] = make([]byte, 100)
				address, _ := start(b, host, zookeeper.Config{})
				c := connected(b, address)
				pipeline(b, c, window)
			})
		}
	}
}

// pipeline keeps window requests under way, a batch at a time.
func pipeline(b *testing.B, c *client, window int) {
	var frames []byte
	for range window {
		frames, _ = wire.AppendRequest(frames, 1, &sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
	}
	if err := c.socket.SetDeadline(time.Time{}); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		if n%window == 0 {
			c.write(frames)
		}
		if _, err := c.frames.Next(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
}

// BenchmarkSessions is many clients on a node as it is, each with one request under way.
func BenchmarkSessions(b *testing.B) {
	address := serving(b, core.Config{}, zookeeper.Config{})
	connected(b, address).create("/a", sdk.ModePersistent)
	frame, err := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
	if err != nil {
		b.Fatal(err)
	}
	b.SetParallelism(64 / runtime.GOMAXPROCS(0))
	b.ReportAllocs()
	b.RunParallel(func(next *testing.PB) {
		c := connected(b, address)
		for next.Next() {
			c.write(frame)
			if _, err := c.frames.Next(); err != nil {
				b.Error(err)
				return
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
}

// BenchmarkConnect opens sessions, many at a time, and ends their connections.
func BenchmarkConnect(b *testing.B) {
	address := serving(b, core.Config{}, zookeeper.Config{})
	b.SetParallelism(64 / runtime.GOMAXPROCS(0))
	b.ReportAllocs()
	b.RunParallel(func(next *testing.PB) {
		for next.Next() {
			c := dial(b, address)
			c.greet()
			c.socket.Close()
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "sessions/s")
}

// loop is a connection without a network: what is put in the server reads, and what it writes is counted.
type loop struct {
	in      chan []byte
	expired chan struct{} // ends one read
	unread  []byte
	written chan int
	writes  atomic.Int64
}

var _ net.Conn = (*loop)(nil)

// looped is a loop with a session on a node that has /a, of 100 bytes.
func looped(t testing.TB) *loop {
	t.Helper()
	pipes := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	serving(t, core.Config{MaxTimeout: time.Hour}, zookeeper.Config{Listener: pipes, WriteTimeout: time.Hour})
	l := &loop{in: make(chan []byte, 1), expired: make(chan struct{}, 1), written: make(chan int, 1<<16)}
	t.Cleanup(func() { close(l.in) })
	pipes.conns <- l
	l.exchange(wire.AppendConnectRequest(nil, &wire.ConnectRequest{TimeoutMillis: 3_600_000}), 41)
	frame, err := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: make([]byte, 100), ACL: sdk.OpenACL()})
	if err != nil {
		t.Fatal(err)
	}
	l.exchange(frame, 4+16+4+2)
	return l
}

// exchange has the server read frames, and waits until it has written so many bytes.
func (l *loop) exchange(frames []byte, bytes int) {
	l.in <- frames
	for bytes > 0 {
		bytes -= <-l.written
	}
}

func (l *loop) Read(p []byte) (int, error) {
	if len(l.unread) == 0 {
		select {
		case more, open := <-l.in:
			if !open {
				return 0, io.EOF
			}
			l.unread = more
		case <-l.expired:
			return 0, os.ErrDeadlineExceeded
		}
	}
	n := copy(p, l.unread)
	l.unread = l.unread[n:]
	return n, nil
}

func (l *loop) Write(p []byte) (int, error) {
	l.writes.Add(1)
	l.written <- len(p)
	return len(p), nil
}

// SetReadDeadline ends the read with which the server watches a client whose session is slow to open.
func (l *loop) SetReadDeadline(deadline time.Time) error {
	select {
	case <-l.expired:
	default:
	}
	if !deadline.IsZero() && deadline.Before(time.Now()) {
		l.expired <- struct{}{}
	}
	return nil
}

func (l *loop) Close() error                     { return nil }
func (l *loop) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (l *loop) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (l *loop) SetDeadline(time.Time) error      { return nil }
func (l *loop) SetWriteDeadline(time.Time) error { return nil }

// reads are the frames of getData requests, and how long their replies are together.
func reads(t testing.TB, n int) (frames []byte, replies int) {
	t.Helper()
	for range n {
		var err error
		if frames, err = wire.AppendRequest(frames, 1, &sdk.Op{Kind: sdk.OpGetData, Path: "/a"}); err != nil {
			t.Fatal(err)
		}
	}
	return frames, n * (4 + 16 + 4 + 100 + 68)
}

// TestReadsDoNotAllocate: a read that is answered from memory costs the collector nothing, from its frame to its reply.
func TestReadsDoNotAllocate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		l := looped(t)
		const window = 1000
		frames, replies := reads(t, window)
		l.exchange(frames, replies) // which makes room
		got := testing.AllocsPerRun(20, func() { l.exchange(frames, replies) })
		if got > window/10 { // what pools lose, more of it with the race detector
			t.Errorf("%v allocations for %d reads", got, window)
		}
	})
}

// TestManyRepliesOneWrite: what was asked together is answered together.
func TestManyRepliesOneWrite(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		l := looped(t)
		const window = 1024
		frames, replies := reads(t, window)
		l.exchange(frames, replies)
		before := l.writes.Load()
		l.exchange(frames, replies)
		if got := l.writes.Load() - before; got > window/64 {
			t.Errorf("%d writes for %d replies", got, window)
		}
	})
}

// BenchmarkPath is a read from its frame to its reply on a node as it is, without a network.
func BenchmarkPath(b *testing.B) {
	for _, window := range []int{1, 32, 1024} {
		b.Run(fmt.Sprintf("window=%d", window), func(b *testing.B) {
			l := looped(b)
			frames, replies := reads(b, window)
			b.ReportAllocs()
			before := l.writes.Load()
			asked := 0
			for b.Loop() {
				if asked++; asked%window == 0 {
					l.exchange(frames, replies)
				}
			}
			b.ReportMetric(float64(l.writes.Load()-before)/float64(b.N), "writes/op")
		})
	}
}
