package nats

import (
	"context"
	"net"

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// Relay connects the embedded NATS servers of a cluster through the ports between its members, and so with their TLS. It
// runs in the process of the Grove server, and the adapter connects to it on loopback.
type Relay struct{ relay *relay.Relay }

// NewRelay returns a relay that accepts connections after Start.
func NewRelay() (*Relay, error) {
	r, err := relay.New()
	if err != nil {
		return nil, err
	}
	return &Relay{r}, nil
}

// Setting returns the relay's address and secret, as the value for [Settings.Relay].
func (r *Relay) Setting() string { return r.relay.Setting() }

// Start accepts the adapter's connections until Close. The function link connects to another member, which passes its end of
// the connection to Serve. The function mayForm returns why the members cannot form a NATS cluster yet, or nil.
func (r *Relay) Start(link func(ctx context.Context, member string) (net.Conn, error), mayForm func() error) {
	r.relay.Start(link, mayForm)
}

// Serve gives the adapter a connection that another member has opened. It returns when the connection has ended.
func (r *Relay) Serve(link net.Conn) { r.relay.Serve(link) }

// Close ends all connections of the adapter. It may be called again.
func (r *Relay) Close() error { return r.relay.Close() }
