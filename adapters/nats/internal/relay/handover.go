package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
)

// The adapter can hand its socket of a route over to the relay, and then copies no more bytes. These steps keep their order:
//
//  1. After its last bytes, the adapter sends the socket and the write end of a pipe.
//  2. The relay ends its direction of their connection.
//  3. The adapter copies the remaining bytes to the socket, and closes the connection.
//  4. The relay uses the socket. It closes the pipe when the route ends.

const copyBytes = 32 << 10

// Route is the adapter's part of a connection between two NATS servers.
type Route struct {
	Socket net.Conn // leads to this member's NATS server; only [Disconnect] may close it
	Relay  net.Conn // the result of [Dial] or [Accept]

	FromSocket, FromRelay io.Reader   // read those connections until the handover
	MayHandOver           func() bool // is called before each read of FromSocket
}

// Run carries the bytes of both directions until a side or ctx ends, and closes both connections.
func (r Route) Run(ctx context.Context) {
	var copying sync.WaitGroup
	defer copying.Wait()
	end := func() { Disconnect(r.Socket); _ = r.Relay.Close() }
	defer end()
	defer context.AfterFunc(ctx, end)()
	var handingOver atomic.Bool
	copying.Go(func() {
		if _, err := io.Copy(r.Socket, r.FromRelay); err != nil || !handingOver.Load() {
			Disconnect(r.Socket)
		}
		_ = r.Relay.Close()
	})
	local, isLocal := r.Relay.(*net.UnixConn)
	for buffer := make([]byte, copyBytes); !isLocal || !r.MayHandOver(); {
		n, err := r.FromSocket.Read(buffer)
		if n > 0 {
			_, err = r.Relay.Write(buffer[:n]) // the next read repeats an error
		}
		if err != nil {
			return
		}
	}
	handingOver.Store(true)
	handOver(ctx, local, r.Socket)
}

// handOver gives the relay a socket, and waits until the route or ctx ends. After a failure nats-server connects again.
func handOver(ctx context.Context, relay *net.UnixConn, socket net.Conn) {
	ended, pipe, err := os.Pipe()
	if err != nil {
		return
	}
	defer ended.Close()
	defer context.AfterFunc(ctx, func() { _ = ended.Close() })()
	if errors.Join(sendSocket(relay, socket, pipe), pipe.Close()) == nil {
		_, _ = io.Copy(io.Discard, ended)
	}
}

// Disconnect closes a socket. When it returns, the relay cannot write to its copy of the socket either.
func Disconnect(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok {
		_, _ = tcp.CloseWrite(), tcp.CloseRead() // fail only when the connection has ended
	}
	_ = socket.Close()
}

// adapterEnd is the relay's end of a route: first the connection to the adapter, and then the socket that the adapter has
// handed over. One goroutine reads it.
type adapterEnd struct {
	adapter *net.UnixConn
	life    context.Context // ends with Close
	cancel  context.CancelFunc

	writing sync.Mutex // is held for a write, and while Read sets socket
	socket  net.Conn   // nil before the handover
}

// acceptHandover returns a connection of the adapter in a form that follows a handover.
func acceptHandover(conn net.Conn) io.ReadWriteCloser {
	local, ok := conn.(*net.UnixConn)
	if !ok {
		return conn
	}
	life, cancel := context.WithCancel(context.Background())
	return &adapterEnd{adapter: local, life: life, cancel: cancel}
}

func (e *adapterEnd) Read(p []byte) (int, error) {
	if e.socket != nil {
		return e.socket.Read(p)
	}
	n, socket, pipe, err := receiveSocket(e.adapter, p)
	if socket == nil {
		return n, err
	}
	context.AfterFunc(e.life, func() { Disconnect(socket); _ = pipe.Close() })
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.adapter.CloseWrite(); err != nil {
		return n, err
	}
	if _, err := io.Copy(io.Discard, e.adapter); err != nil {
		return n, err
	}
	e.socket = socket
	return n, nil
}

func (e *adapterEnd) Write(p []byte) (int, error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	if e.socket != nil {
		return e.socket.Write(p)
	}
	return e.adapter.Write(p)
}

func (e *adapterEnd) Close() error {
	e.cancel()
	return e.adapter.Close()
}
