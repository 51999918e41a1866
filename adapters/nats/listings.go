package nats

import (
	"context"
	"encoding/json"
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

// consumerPortVariable has the address and the secret of the port at which the server asks for the consumers. The other end
// is in cmd/internal/server/consumerport.
const consumerPortVariable = "GROVE_NATS_CONSUMER_PORT"

// startListings starts to answer the server's questions for consumers, if the environment names a port.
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
