package nats

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

const (
	consumerPortVariable = "GROVE_NATS_CONSUMER_PORT" // has the address and the secret

	greetingTimeout = time.Second     // for the secret, after the server has accepted a connection
	listingTimeout  = 5 * time.Second // for a whole listing
	maxListingBytes = 4 << 20
)

// ConsumerPort lets a server ask the process of its adapter for the consumers. It is for Grove's own use.
//
// The adapter keeps one connection to a loopback port waiting, and sends a secret first. For each listing the server accepts
// that connection, sends the viewer, and reads the reply. So the port needs no goroutine, and no NATS login is involved.
type ConsumerPort struct {
	listener *net.TCPListener
	secret   string
	turn     chan struct{} // holds a value during a listing
}

// NewConsumerPort opens the port. The caller must close it.
func NewConsumerPort() (*ConsumerPort, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("nats: open the port for the list of consumers: %w", err)
	}
	return &ConsumerPort{listener, rand.Text(), make(chan struct{}, 1)}, nil
}

// Close closes the port.
func (p *ConsumerPort) Close() error { return p.listener.Close() }

// Variable returns the NAME=VALUE that the adapter needs in its environment.
func (p *ConsumerPort) Variable() string {
	return consumerPortVariable + "=" + p.listener.Addr().String() + " " + p.secret
}

// List returns the consumers as JSON. With all it has every one. Otherwise it has those of some streams of accounts, and
// of the shared stream those that some accounts have declared, or all if that stream is open to every client.
func (p *ConsumerPort) List(ctx context.Context, all bool, accounts []string, streams []int64) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	deadline, _ := ctx.Deadline()
	if err := p.listener.SetDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			return nil, err
		}
		reply, err := p.ask(conn, deadline, consumers.Viewer{All: all, Accounts: accounts, Streams: streams})
		if err == nil { // otherwise the connection is that of a stranger, or of a process that has ended
			return reply, nil
		}
	}
}

// ask checks the secret of a connection, gets one listing, and closes the connection.
func (p *ConsumerPort) ask(conn net.Conn, deadline time.Time, v consumers.Viewer) (reply json.RawMessage, err error) {
	defer conn.Close()
	secret := make([]byte, len(p.secret))
	_ = conn.SetDeadline(time.Now().Add(greetingTimeout)) // it fails only if the connection is closed
	if _, err := io.ReadFull(conn, secret); err != nil || subtle.ConstantTimeCompare(secret, []byte(p.secret)) != 1 {
		return nil, os.ErrPermission
	}
	_ = conn.SetDeadline(deadline)
	if err := json.NewEncoder(conn).Encode(v); err != nil {
		return nil, err
	}
	err = json.NewDecoder(io.LimitReader(conn, maxListingBytes)).Decode(&reply)
	return reply, err
}

// startListings starts to answer the server's [ConsumerPort], if the environment names one.
func (f *Frontend) startListings(ctx context.Context) (stop func()) {
	address, secret, named := strings.Cut(os.Getenv(consumerPortVariable), " ")
	if !named || f.consumers == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	answering.Go(func() {
		for ctx.Err() == nil {
			if err := f.answerListing(ctx, address, secret); err != nil {
				sleep.For(ctx, time.Second)
			}
		}
	})
	return func() { cancel(); answering.Wait() }
}

// answerListing connects to the server, waits for its question, and answers it.
func (f *Frontend) answerListing(ctx context.Context, address, secret string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, secret); err != nil {
		return err
	}
	var viewer consumers.Viewer
	if err := json.NewDecoder(conn).Decode(&viewer); err != nil {
		return err
	}
	return json.NewEncoder(conn).Encode(f.listConsumers(ctx, viewer))
}

// listConsumers returns the consumers that a viewer may see. It does not wake a server that rests.
func (f *Frontend) listConsumers(ctx context.Context, viewer consumers.Viewer) consumers.Listing {
	b := f.serving.Load()
	switch {
	case b == nil && f.resting.Load():
		return consumers.Listing{Consumers: []consumers.Lag{}}
	case b == nil:
		return consumers.Listing{Consumers: []consumers.Lag{}, Note: "the stream is not ready on this member"}
	}
	streams := []consumers.Stream{{JetStream: b.js}}
	if b.server != nil {
		viewer.Shared = b.server.IsOpen() && f.settings.TLSCA == ""
		known, _ := sdk.Complete(f.whole).AwaitStreams(ctx, 0) // a host without accounts has none
		homes := make(map[int64]*embedded.Home)
		for _, home := range b.server.Homes().All() {
			homes[home.ID] = home
		}
		for _, s := range known.List {
			if home := homes[s.ID]; home != nil {
				streams = append(streams, consumers.Stream{Stream: s, JetStream: home.JetStream})
			}
		}
	}
	return f.consumers.List(ctx, streams, viewer)
}
