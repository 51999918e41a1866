// Package consumerport lets a server ask the process of its NATS frontend for the consumers.
//
// The frontend keeps one connection to a loopback port waiting, and sends a secret first. For each listing the server takes
// that connection, sends the viewer, and reads the reply. So no NATS login is involved. The other end is in
// adapters/nats/listings.go.
//
// One goroutine accepts connections, and one for each connection reads its secret. [Port.Close] ends them.
package consumerport

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

const (
	variable = "GROVE_NATS_CONSUMER_PORT" // has the address and the secret

	maxGreetings    = 64              // connections that have not sent the secret yet; one more closes the oldest
	greetingTimeout = time.Second     // for the secret
	listingTimeout  = 5 * time.Second // for a whole listing
	maxListingBytes = 4 << 20
	acceptPause     = 100 * time.Millisecond // after an error, such as a lack of file descriptors
)

// Port is the server's end.
type Port struct {
	listener net.Listener
	secret   string
	running  sync.WaitGroup
	ready    chan net.Conn // holds the latest connection that has sent the secret

	mu       sync.Mutex // guards greeting, and sends to ready
	greeting []net.Conn // the oldest first
}

// viewer says whose consumers a listing has.
type viewer struct {
	All      bool
	Accounts []string
	Streams  []int64
}

// Open opens the port. The caller must close it.
func Open(ctx context.Context) (*Port, error) {
	listener, err := network.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("nats: open the port for the list of consumers: %w", err)
	}
	p := &Port{listener: listener, secret: rand.Text(), ready: make(chan net.Conn, 1)}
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

// Variable returns the NAME=VALUE that the frontend needs in its environment.
func (p *Port) Variable() string { return variable + "=" + p.listener.Addr().String() + " " + p.secret }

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
			p.limitGreetings(maxGreetings - 1)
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
	_ = conn.SetDeadline(time.Now().Add(greetingTimeout)) // it fails only if the connection is closed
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

// List returns the consumers as JSON. With all it has every one. Otherwise it has those of some streams of accounts, and
// of the shared stream those that some accounts have declared, or all if that stream is open to every client.
func (p *Port) List(ctx context.Context, all bool, accounts []string, streams []int64) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	for {
		select {
		case conn := <-p.ready:
			reply, err := ask(conn, deadline, viewer{all, accounts, streams})
			if err == nil { // otherwise the process has ended, and the next one may answer
				return reply, nil
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// ask gets one listing, and closes the connection.
func ask(conn net.Conn, deadline time.Time, v viewer) (reply json.RawMessage, err error) {
	defer conn.Close()
	_ = conn.SetDeadline(deadline) // it fails only if the connection is closed
	if err := json.NewEncoder(conn).Encode(v); err != nil {
		return nil, err
	}
	err = json.NewDecoder(io.LimitReader(conn, maxListingBytes)).Decode(&reply)
	return reply, err
}
