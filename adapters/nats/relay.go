package nats

import "github.com/grove-coordination/grove/adapters/nats/internal/relay"

// Relay connects the embedded NATS servers of a cluster through the ports between its members, and so with their TLS. It
// runs in the process of the Grove server, and the adapter connects to it on loopback.
//
// Setting returns the value for [Settings.Relay]. Start begins to serve the adapter, Serve passes it a connection that
// another member has opened, and Close ends all connections.
type Relay = relay.Relay

// NewRelay returns a relay that accepts connections after Start.
func NewRelay() (*Relay, error) { return relay.New() }
