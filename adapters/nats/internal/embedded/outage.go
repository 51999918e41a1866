package embedded

import (
	"context"
	"math"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// dismissInterval is the time between two searches for clients during an outage. A slow login can end after the first.
const dismissInterval = time.Second

// dismisses reports whether the server closes the connections of clients in a state. Those of a member that stops stay
// until Stop, so that they get their replies.
func dismisses(outage sdk.Outage) bool { return outage != sdk.NoOutage && outage != sdk.OutageStopping }

// dismissClients disconnects all clients during each outage, until ctx ends. The routes to other members stay.
func (s *Server) dismissClients(ctx context.Context) {
	for ctx.Err() == nil {
		if _, err := s.outages.Await(ctx, dismisses); err != nil {
			return
		}
		s.DisconnectClients()
		select {
		case <-time.After(dismissInterval):
		case <-ctx.Done():
		}
	}
}

// turnsAway closes a new connection during an outage, and reports whether it has. A client whose login is refused
// instead would give up.
func (s *Server) turnsAway(c server.ClientAuthentication) bool {
	outage, _ := s.outages.Current()
	if dismisses(outage) {
		_ = s.NATS.DisconnectClientByID(c.GetID()) // the client may have gone
	}
	return dismisses(outage)
}

// DisconnectClients closes the connections of all clients.
func (s *Server) DisconnectClients() {
	if list, err := s.NATS.Connz(&server.ConnzOptions{Limit: math.MaxInt32}); err == nil {
		for _, c := range list.Conns {
			if c.IP != "" { // the adapter's own connections are in the process
				_ = s.NATS.DisconnectClientByID(c.Cid) // the client may have gone
			}
		}
	}
}
