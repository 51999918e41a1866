package nats

import (
	"context"
	"net"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// Relay connects the embedded NATS servers of a cluster through the ports between its members, and so with their TLS. It
// also carries a Grove server's requests to its adapter. It runs in that server, and the adapter connects to it on loopback.
type Relay struct{ relay *relay.Relay }

// NewRelay returns a relay that accepts connections after Start.
func NewRelay() (*Relay, error) {
	r, err := relay.New()
	if err != nil {
		return nil, err
	}
	return &Relay{r}, nil
}

// NewRelayOn works like NewRelay with a loopback port that is already open. Close closes it.
func NewRelayOn(listener net.Listener) *Relay { return &Relay{relay.NewOn(listener)} }

// Setting returns the relay's address and secret, as the value for [Settings.Relay] and [Settings.Listings].
func (r *Relay) Setting() string { return r.relay.Setting() }

// Start accepts the adapter's connections until Close. The function link connects to another member, which passes its end of
// the connection to Serve.
func (r *Relay) Start(link func(ctx context.Context, member string) (net.Conn, error)) {
	r.relay.Start(link)
}

// Serve gives the adapter a connection that another member has opened. It returns when the connection has ended.
func (r *Relay) Serve(link net.Conn) { r.relay.Serve(link) }

// DialConsumers waits for a connection on which the adapter answers one request for its consumers.
func (r *Relay) DialConsumers(ctx context.Context) (net.Conn, error) {
	return r.relay.Take(ctx, relay.Consumers)
}

// DialProfiles waits for a connection to the caller of [AcceptProfiles].
func (r *Relay) DialProfiles(ctx context.Context) (net.Conn, error) {
	return r.relay.Take(ctx, relay.Profiles)
}

// AcceptProfiles waits in the adapter's process until the server calls [Relay.DialProfiles]. It fails only when ctx ends.
// Setting is the result of [Relay.Setting].
func AcceptProfiles(ctx context.Context, dial func(ctx context.Context, address string) (net.Conn, error), setting string) (net.Conn, error) {
	return relay.Await(ctx, dial, setting, relay.Profiles)
}

// Close ends all connections of the adapter. It may be called again.
func (r *Relay) Close() error { return r.relay.Close() }
