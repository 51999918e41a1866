// Package natsport makes the NATS frontend as Grove runs it: as a plugin, or in an embedded server.
package natsport

import (
	"log/slog"
	"net"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/access/logins"
	"github.com/grove-coordination/grove/cmd/internal/system/loopback"
	"github.com/grove-coordination/grove/sdk"
)

// Frontend is the frontend with a guard for its logins.
type Frontend struct {
	*nats.Frontend
	guard, certificates sdk.Meter
}

// New returns a frontend whose guard calls log for each line.
func New(log func() *slog.Logger) Frontend {
	frontend, guard := nats.New(), logins.New(log, nil)
	guard.Expect(frontend.Name(), sdk.MechanismPassword, sdk.MechanismNKey, sdk.MechanismCertificate)
	frontend.GuardLogins(guard)
	used := new(clientcerts.Record)
	frontend.ExtendPort(func(address string, port net.Addr) net.Listener { return loopback.Second(address, port, log()) }, used.Watch)
	return Frontend{frontend, guard, used}
}

// Metrics implements sdk.Meter. It adds the counts of the guard, and the certificates that expire soon.
func (f Frontend) Metrics() []sdk.Metric {
	return slices.Concat(f.Frontend.Metrics(), f.guard.Metrics(), f.certificates.Metrics())
}
