// Package etcdport makes the frontend for etcd's clients as this program runs it: in a server, or as a plugin.
package etcdport

import (
	"log/slog"
	"net"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/access/logins"
	"github.com/grove-coordination/grove/cmd/internal/system/loopback"
	"github.com/grove-coordination/grove/sdk"
)

// Frontend is the frontend with a guard for its certificates.
type Frontend struct {
	*etcd.Frontend
	guard, certificates sdk.Meter
}

// New returns a frontend whose guard calls log for each line.
func New(log func() *slog.Logger) Frontend {
	guard := logins.New(log, nil)
	frontend := etcd.New(guard)
	frontend.NameSubjects(zookeeper.Subject)
	guard.Expect(frontend.Name(), sdk.MechanismCertificate)
	used := new(clientcerts.Record)
	frontend.ExtendPort(func(address string, port net.Listener) net.Listener { return loopback.Both(address, port, log()) }, used.Watch)
	return Frontend{frontend, guard, used}
}

// Metrics implements sdk.Meter. It adds the counts of the guard, and the certificates that expire soon.
func (f Frontend) Metrics() []sdk.Metric {
	return slices.Concat(f.Frontend.Metrics(), f.guard.Metrics(), f.certificates.Metrics())
}
