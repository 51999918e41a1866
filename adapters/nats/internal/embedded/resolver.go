package embedded

import (
	"errors"

	"github.com/nats-io/nats-server/v2/server"
)

// noResolver finds no account. It exists for an effect that nats-server does not document: with any resolver but its own one
// in memory, a route registers an account that only another server has. So the leader of a consumer knows the login
// accounts of the other members, and sees when a worker there has gone. It would otherwise keep sending messages to its
// last pull request.
type noResolver struct{}

var _ server.AccountResolver = noResolver{}

func (noResolver) Fetch(string) (string, error) { return "", server.ErrMissingAccount }
func (noResolver) Store(string, string) error   { return errors.ErrUnsupported }
func (noResolver) IsReadOnly() bool             { return true }
func (noResolver) Start(*server.Server) error   { return nil }
func (noResolver) IsTrackingUpdate() bool       { return true } // so the server takes no updates of accounts from clients
func (noResolver) Reload() error                { return nil }
func (noResolver) Close()                       {}
