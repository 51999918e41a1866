package server

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/cmd/internal/server/health"
	"github.com/grove-coordination/grove/cmd/internal/server/ledger"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/cmd/internal/server/natsconsumers"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// frontends holds the frontends that run in the server's process, one for each open port but the peer port.
type frontends struct {
	all      []sdk.Frontend
	commands zookeeper.AdminServer // answers ZooKeeper's monitoring commands, for the admin port and the metrics
	instance string                // a random name of this process, by which a client matches the admin port to a client port
	examiner *health.Examiner
	ledger   *ledger.Ledger
}

// frontendOptions has the parts of a server that the built-in frontends use.
type frontendOptions struct {
	node          *core.Node
	ports         *listeners
	credentials   *credentials.Store
	logins        sdk.LoginGuard
	metrics       *metrics.Metrics
	log           *slog.Logger
	pluginStates  func() []plugins.State
	pluginMetrics func() map[string][]sdk.Metric
	version       string
	built         time.Time
	checkup       *checkup
	startup       *startup
	logs          func() doctor.Logs
	providers     *openid.Verifier
	consumers     *natsconsumers.Client // nil without NATS
	natsProfiles  *nats.Relay           // nil without a NATS process
}

// newFrontends creates the built-in frontends. They accept no connections until their tasks run.
func newFrontends(cfg *config.Config, opts frontendOptions) *frontends {
	f := &frontends{instance: rand.Text(), ledger: newLedger(opts)}
	f.examiner = opts.checkup.start(cfg, f.instance, f.ledger, opts)
	f.addZooKeeper(cfg, opts)
	f.addHTTP(cfg, opts)
	f.addAdmin(cfg, opts)
	f.reportTo(f.ledger)
	return f
}

// tasks returns a task for each frontend that serves its clients from host.
func (f *frontends) tasks(host sdk.Host) []task {
	var tasks []task
	for _, frontend := range f.all {
		tasks = append(tasks, func(ctx context.Context) error {
			if err := frontend.Serve(ctx, host); err != nil {
				return fmt.Errorf("%s: %w", frontend.Name(), err)
			}
			return nil
		})
	}
	return tasks
}
