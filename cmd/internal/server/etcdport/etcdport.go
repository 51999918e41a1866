// Package etcdport makes the frontend for etcd's clients as this program runs it: in a server, or as a plugin.
package etcdport

import (
	"log/slog"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/access/logins"
	"github.com/grove-coordination/grove/sdk"
)

// Frontend is the frontend with a guard for its certificates.
type Frontend struct {
	*etcd.Frontend
	guard sdk.Meter
}

// New returns a frontend whose guard calls log for each line.
func New(log func() *slog.Logger) Frontend {
	guard := logins.New(log, nil)
	frontend := etcd.New(guard)
	frontend.NameSubjects(zookeeper.Subject)
	guard.Expect(frontend.Name(), sdk.MechanismCertificate)
	return Frontend{frontend, guard}
}

// Metrics implements sdk.Meter. It adds the counts of the guard.
func (f Frontend) Metrics() []sdk.Metric { return append(f.Frontend.Metrics(), f.guard.Metrics()...) }
