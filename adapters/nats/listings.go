package nats

import (
	"context"
	"encoding/json"
	"errors"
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
	var question struct {
		consumers.Viewer
		AllAccounts []string // in place of a viewer: the names of all accounts
	}
	if err := json.NewDecoder(conn).Decode(&question); err != nil {
		return err
	}
	if question.AllAccounts != nil {
		f.consumerMonitor.SetAccounts(question.AllAccounts)
		return json.NewEncoder(conn).Encode(struct{}{})
	}
	b := f.serving.Load()
	question.Shared = b != nil && b.server != nil && b.server.IsOpen() && f.settings.TLSCA == ""
	return json.NewEncoder(conn).Encode(f.consumers.List(ctx, question.Viewer))
}

// startConsumerMonitor starts to check the consumers for the metrics, if there is JetStream.
func (f *Frontend) startConsumerMonitor(ctx context.Context) (stop func()) {
	if f.consumers == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() { f.consumerMonitor.Run(ctx, f.consumers) })
	return func() { cancel(); checking.Wait() }
}

// allStreams returns the shared stream and those of accounts. It does not wake a server that rests.
func (f *Frontend) allStreams(ctx context.Context) ([]consumers.Stream, error) {
	b := f.serving.Load()
	switch {
	case b == nil && f.resting.Load():
		return nil, nil
	case b == nil:
		return nil, errors.New("the stream is not ready on this member")
	}
	streams := []consumers.Stream{{JetStream: b.js}}
	if b.server != nil {
		known, _ := sdk.Complete(f.whole).AwaitStreams(ctx, 0) // a host without accounts has none
		streamAccounts := make(map[int64]*embedded.StreamAccount)
		for _, account := range b.server.StreamAccounts().All() {
			streamAccounts[account.ID] = account
		}
		for _, s := range known.List {
			if account := streamAccounts[s.ID]; account != nil {
				streams = append(streams, consumers.Stream{Stream: s, JetStream: account.JetStream})
			}
		}
	}
	return streams, nil
}
