package server

import (
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/cmd/internal/server/health"
	"github.com/grove-coordination/grove/cmd/internal/server/ledger"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// checkup holds the parts that describe the server's health. The zero value is ready for the core, which needs it first.
type checkup struct {
	reporter     health.Reporter
	certificates health.Certificates
	modules      health.DamagedModules
	keyID        string // of the key that encrypts the data folder; "" for none

	config atomic.Pointer[config.Config] // the last argument of noteConfig
}

// noteConfig records the configuration that is in force.
func (c *checkup) noteConfig(cfg config.Config) {
	c.config.Store(&cfg)
	c.reporter.NoteConfig(&cfg)
}

// noteFrontends records a reload of only the frontends.
func (c *checkup) noteFrontends(frontends []config.Frontend) {
	if last := c.config.Load(); last != nil {
		cfg := *last
		cfg.Frontends = frontends
		c.noteConfig(cfg)
	}
}

// start connects the parts to the running core and to the metrics. It returns the examiner for the frontends.
func (c *checkup) start(cfg *config.Config, instance string, uses *ledger.Ledger, opts frontendOptions) *health.Examiner {
	c.certificates.Load(cfg)
	c.noteConfig(*cfg)
	ports := health.Ports{
		ZooKeeper: opts.ports.zookeeper, ZooKeeperTLS: opts.ports.zookeeperTLS, HTTP: opts.ports.http, HTTPTLS: opts.ports.httpTLS,
	}
	clients := func() []clientcerts.Certificate { return opts.credentials.Used.With(opts.pluginMetrics()) }
	c.reporter.Start(health.Server{
		Node: opts.node, Version: opts.version, Instance: instance, Exposed: health.Exposed(cfg, ports),
		Certificates: &c.certificates, Plugins: opts.pluginStates, Reported: opts.pluginMetrics, FileUsage: metrics.FileUsage,
		EtcdExposed: cfg.Etcd.Exposed() && !cfg.RequireLogin, Logs: opts.logs, Modules: &c.modules,
		Clients:    clients,
		Providers:  opts.providers.States,
		Accounts:   func() doctor.Accounts { return examineAccounts(opts.node, opts.credentials, uses) },
		Encryption: func() doctor.Encryption { return doctor.ExamineKeyFile(c.keyID, cfg.Keys.File, cfg.DataDir) },
		Load: func() doctor.Load {
			state := opts.ports.admission.State()
			return doctor.Load{Starved: state.StarvedShare, Refused: state.Refused, LastRefused: state.LastRefused.UTC()}
		},
	})
	opts.metrics.ObserveVitals(opts.node, opts.version, c.certificates.List, clients)
	opts.metrics.ObserveIntegrity(opts.node)
	opts.metrics.ObserveLogs(opts.logs)
	opts.metrics.ObserveAdmission(opts.ports.admission.State)
	opts.metrics.ObserveProviders(opts.providers.States)
	opts.metrics.ObserveDamagedModules(c.modules.Count)
	return health.NewExaminer(opts.node, c.reporter.Vitals, uses.For)
}

// examineAccounts compares the accounts of the cluster with the users of the configuration.
func examineAccounts(node *core.Node, known *credentials.Store, uses *ledger.Ledger) doctor.Accounts {
	counts := node.AccountCounts()
	hidden := slices.DeleteFunc(known.Current().Names(), func(user string) bool { return !isAccount(node, user) })
	return doctor.Accounts{
		Count: counts.Accounts, Admins: counts.Admins, Super: known.HasSuper(), ReadableRoot: own.IsReadable(node.ACL("/")),
		Hidden: doctor.SomeUsers(hidden), Hashed: doctor.SomeUsers(node.HashedUsers()), Holders: core.FindHolders(node),
		NearLimit: append([]usage.Use{}, uses.NearLimit()...), Expiring: doctor.FirstTokens(core.ExpiringTokens(node)),
	}
}
