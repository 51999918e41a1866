package embedded

import (
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// ObserverName is the name of a connection that only looks at the adapter's status, and never subscribes to changes.
const ObserverName = "grove status"

// Awake returns a channel that is closed when the server no longer rests. See [Config.Rest].
func (s *Server) Awake() <-chan struct{} { return s.awake }

// IsResting reports whether JetStream waits for Wake.
func (s *Server) IsResting() bool {
	select {
	case <-s.awake:
		return false
	default:
		return true
	}
}

// Wake turns JetStream on, and keeps the clients connected. It does nothing if the server does not rest. One goroutine at a
// time may call it. After an error the server must be stopped.
func (s *Server) Wake() error {
	if !s.IsResting() {
		return nil
	}
	s.streamAccounts.mu.Lock()
	defer s.streamAccounts.mu.Unlock()
	// Nats-server gives each account an import of JetStream unless it has one, and does not lock the account between the check
	// and the import. It does the same for an account that gets claims, and the second import fails.
	s.loginAccounts.mu.Lock()
	defer s.loginAccounts.mu.Unlock()
	s.subscriptions.updating.Lock()
	defer s.subscriptions.updating.Unlock()
	// Nats-server gives JetStream to the global account by itself only if there is no other, and each login account is one.
	if err := s.NATS.GlobalAccount().EnableJetStream(nil, nil); !server.IsNatsErr(err, server.JSNotEnabledErr) {
		return errors.Join(errors.New("embedded server: JetStream is on already"), err)
	}
	if err := s.NATS.EnableJetStream(&server.JetStreamConfig{StoreDir: s.storeDir, MaxStore: noStoreLimit}); err != nil {
		return fmt.Errorf("embedded server: JetStream does not start: %w", err)
	}
	close(s.awake)
	return nil
}

// noteLogin tells the adapter of a client that has logged in.
func (s *Server) noteLogin(c server.ClientAuthentication) {
	if s.loggedIn != nil && c.GetOpts().Name != ObserverName {
		s.loggedIn(s.accounts != nil && s.accounts.Has(c.GetID()))
	}
}

// Forget makes a resting server forget another one, to which it has no route. Nats-server would count that server for
// minutes, and want its vote for a new cluster. It learns of the server again with the next route.
func (s *Server) Forget(peerID string) error {
	return withPrivateFields(func() { privateField(s.NATS, "nodeToInfo").Addr().Interface().(*sync.Map).Delete(peerID) })
}
