// Package dialback gives a server connections to a process that it has started, which so needs no port of its own.
//
// The process keeps one connection to a loopback port waiting, and sends a secret first. When the server has taken that
// connection and has written to it, the process opens the next one.
//
// One goroutine accepts connections, and one for each connection reads its secret. [Port.Close] ends them.
package dialback

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// MaxGreetings limits the connections that have not sent the secret yet. One more closes the oldest.
const MaxGreetings = 64

// The times of a Port.
const (
	GreetingTimeout = time.Second            // for the secret
	acceptPause     = 100 * time.Millisecond // after an error, such as a lack of file descriptors
)

// Port is the server's end.
type Port struct {
	listener net.Listener
	variable string // of the environment; it has the address, a blank and the secret
	secret   string
	running  sync.WaitGroup
	ready    chan net.Conn // holds the latest connection that has sent the secret

	mu       sync.Mutex // guards greeting, and sends to ready
	greeting []net.Conn // the oldest first
}

// Open opens the port. The caller must close it.
func Open(ctx context.Context, variable string) (*Port, error) {
	listener, err := network.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Port{variable: variable, listener: listener, secret: rand.Text(), ready: make(chan net.Conn, 1)}
	p.running.Go(p.accept)
	return p, nil
}

// Close closes the port and the connections that wait.
func (p *Port) Close() error {
	err := p.listener.Close()
	p.running.Wait()
	p.dropReady()
	return err
}

// Variable returns the NAME=VALUE that the process needs in its environment.
func (p *Port) Variable() string {
	return p.variable + "=" + p.listener.Addr().String() + " " + p.secret
}

// accept starts a greeting for each connection, until the listener is closed.
func (p *Port) accept() {
	for {
		switch conn, err := p.listener.Accept(); {
		case errors.Is(err, net.ErrClosed):
			p.limitGreetings(0)
			return
		case err != nil:
			time.Sleep(acceptPause)
		default:
			p.limitGreetings(MaxGreetings - 1)
			p.mu.Lock()
			p.greeting = append(p.greeting, conn)
			p.mu.Unlock()
			p.running.Go(func() { p.greet(conn) })
		}
	}
}

// limitGreetings closes the oldest connections that have not sent the secret, until at most n are left.
func (p *Port) limitGreetings(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.greeting) > n {
		_ = p.greeting[0].Close()
		p.greeting = p.greeting[1:]
	}
}

// greet makes a connection the ready one if it sends the secret, and otherwise closes it.
func (p *Port) greet(conn net.Conn) {
	secret := make([]byte, len(p.secret))
	_ = conn.SetDeadline(time.Now().Add(GreetingTimeout)) // it fails only if the connection is closed
	_, err := io.ReadFull(conn, secret)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.greeting = slices.DeleteFunc(p.greeting, func(other net.Conn) bool { return other == conn })
	if err != nil || subtle.ConstantTimeCompare(secret, []byte(p.secret)) != 1 {
		_ = conn.Close()
		return
	}
	p.dropReady() // that of a process that has ended
	p.ready <- conn
}

// dropReady closes the ready connection, if there is one.
func (p *Port) dropReady() {
	select {
	case conn := <-p.ready:
		_ = conn.Close()
	default:
	}
}

// Take waits for the connection of the process, which may have ended since. The caller must close the connection.
func (p *Port) Take(ctx context.Context) (net.Conn, error) {
	select {
	case conn := <-p.ready:
		_ = conn.SetDeadline(time.Time{}) // it fails only if the connection is closed
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
