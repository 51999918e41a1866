package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/adapters/zookeeper/learner"
	"github.com/grove-coordination/grove/cmd/internal/audit"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/migration"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

// Options has what a server needs from its program, beside the configuration.
type Options struct {
	Out     io.Writer // receives the banner with the server's addresses
	Log     io.Writer // receives the log
	Version string    // the program's version, which the four-letter words report
	Built   time.Time // the time of the program's revision, or zero if it is unknown
}

// Run runs a server until ctx ends.
func Run(ctx context.Context, cfg config.Config, opts Options) error {
	log := newLogger(cfg.Log, opts.Log)
	warnOfNames(log, cfg)
	super, err := cfg.Superusers()
	if err != nil {
		return err
	}
	cfg.Super = super

	// The ports come first: if one is in use, the server exits before it changes anything.
	listeners, err := listenAll(ctx, cfg.Listen, log)
	if err != nil {
		return err
	}
	defer listeners.close() // also those that are already closed, which does no harm

	pacing, unpaced := context.WithCancel(ctx)
	defer unpaced()
	spare := new(spareMemory)
	memory := watchMemory(cfg, log)
	go paceCollector(pacing, spare, memory)

	if err := disk.ReserveDescriptors(); err != nil {
		log.Warn("no file descriptors are kept for the log", "error", err)
	}

	// The data folder, which all later parts use.
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return fmt.Errorf("data.dir: %w", err)
	}

	// The engine for validators.
	engine, err := wasm.New(wasm.Config{
		Logger: log, CacheDir: filepath.Join(cfg.DataDir, "wasm-cache"),
	})
	if err != nil {
		return err
	}
	defer closing(log, "validator engine", engine)

	// The node: state, log, cluster.
	among, err := peerTLS(cfg.TLS, log)
	if err != nil {
		return err
	}
	conf := nodeConfig(cfg, listeners, among, engine, log)
	conf.GiveUp = ctx.Done()
	fitNode(&conf, memory)
	relay, err := natsRelay(cfg.NATS)
	if err != nil {
		return err
	}
	if relay != nil {
		defer closing(log, "relay of the NATS servers", relay)
		conf.Link = relay.Serve
	}
	ctx, exit := context.WithCancelCause(ctx)
	defer exit(nil)
	meters := metrics.New()
	conf.Timings = meters.Timings
	conf.Timings.Snapshot = func(took time.Duration) {
		meters.Timings.Snapshot(took)
		spare.snapshot.Store(true)
	}
	if cfg.Log.Audit != "" {
		writes, err := audit.Open(cfg.Log.Audit, log)
		if err != nil {
			return fmt.Errorf("log.audit: %w", err)
		}
		defer closing(log, "audit log", writes)
		conf.Audit = writes.Add
	}
	conf.OnShortage = func(err error) { exit(fmt.Errorf("exits to be restarted: %w", err)) }
	node, err := core.Open(conf)
	if err != nil {
		return err
	}
	defer closing(log, "node", node)
	spare.node.Store(node)
	if relay != nil {
		relay.Start(node.Link, natsMayCluster(node))
		defer closing(log, "relay of the NATS servers", relay) // before the node, which waits for its connections
	}

	// The frontends: two in this process, the others in processes of their own.
	supervisor := plugins.New(log, meters.Registry)
	specs, err := pluginSpecs(cfg, relay)
	if err != nil {
		return err
	}
	fitNATS(cfg, specs, memory)
	instance := rand.Text()
	clients, commands, err := clientFrontends(cfg, listeners, instance, opts, meters.ZooKeeper, log)
	if err != nil {
		return err
	}
	meters.Observe(node, memory, commands)
	web, err := httpFrontends(cfg, listeners, node, log)
	if err != nil {
		return err
	}
	clients = append(clients, web...)
	if listeners.admin != nil {
		clients = append(clients, admin.New(admin.Config{
			Listener: listeners.admin, Logger: log, Metrics: meters.Registry, Instance: instance,
			Frontends:  func() any { return supervisor.Status() },
			Validators: func() any { return node.Rules() },
			Denials:    node.Denials,
			Commands:   commands,
			Top: func(ctx context.Context, during time.Duration, paths bool) any {
				return commands.Top(ctx, during, paths)
			},
			Super: superDoor(cfg.Super, cfg.Digest),
		}))
	}
	return serveAll(ctx, node, clients, supervisor, specs, func(ctx context.Context) {
		announce(ctx, opts.Out, cfg, node, listeners, supervisor, len(specs))
	})
}

// nodeConfig is what core needs of the configuration.
func nodeConfig(c config.Config, l *listeners, among *tls.Config, engine sdk.Engine, log *slog.Logger) core.Config {
	members := make([]cluster.Member, len(c.Members))
	for i, m := range c.Members {
		members[i] = cluster.Member{ID: m.ID, Addr: m.Addr}
	}
	return core.Config{
		ID: c.NodeID, Dir: c.DataDir, Peer: c.Listen.Peer, PeerListener: l.peer, PeerTLS: among, Members: members,
		Join: c.Cluster.Join, Observer: c.Cluster.Observer, Clients: c.Cluster.Clients, Serves: l.clients(),
		FixedMembers: !c.Cluster.Reconfig, ReadOnly: c.Cluster.ReadOnly, Compare: cmp.Or(c.Cluster.Compare, -1),
		Super: c.Super, Digest: c.Digest, LoginRequired: c.LoginRequired(),
		MinTimeout: c.Session.MinTimeout, MaxTimeout: c.Session.MaxTimeout, Sweep: c.Sweep,
		MaxUnanswered: c.Session.MaxUnanswered, MaxWatches: c.Session.MaxWatches,
		MinFree: uint64(c.MinFree), SlowWrite: c.Log.Slow, LeaveTime: leaveTime,
		SnapshotEntries: c.Snapshot.Entries, SnapshotInterval: c.Snapshot.Interval,
		Feed:   feed.Limits{Bytes: c.Feed.MaxBytes, Age: c.Feed.MaxAge},
		Engine: engine, Logger: log,
		Ensemble: &migration.Ensemble{Ensemble: learner.Ensemble{TLS: among, Login: c.SASL.EnsembleLogin}}, MaxData: c.ZooKeeper.MaxFrame,
	}
}

// serveAll runs the frontends until ctx ends or one that is built in fails, and waits for all of them. A plugin that
// fails is its supervisor's business.
func serveAll(ctx context.Context, host sdk.Host, builtin []sdk.Frontend, supervisor *plugins.Supervisor, specs []plugins.Spec,
	started func(context.Context)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for _, frontend := range builtin {
		running.Go(func() {
			if err := frontend.Serve(ctx, host); err != nil {
				cancel(fmt.Errorf("%s: %w", frontend.Name(), err))
			}
		})
	}
	running.Go(func() {
		if err := supervisor.Run(ctx, host, specs); err != nil {
			cancel(err)
		}
	})
	running.Go(func() { started(ctx) })
	running.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// closing closes a part of the server at its end. A failure is logged, and the other parts are still closed.
func closing(log *slog.Logger, what string, c io.Closer) {
	if err := c.Close(); err != nil {
		log.Error("close failed", "what", what, "error", err)
	}
}

// listeners are the ports of a server.
type listeners struct {
	peer                  net.Listener
	zookeeper, tls, admin net.Listener // each is nil if it is switched off
	http, httpTLS         net.Listener // likewise
}

// clients is where clients connect: in plain, or with TLS if that is the only way.
func (l *listeners) clients() string { return cmp.Or(listens(l.zookeeper), listens(l.tls)) }

// listens is the address of a listener; "" for none.
func listens(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}

func listenAll(ctx context.Context, addresses config.Listen, log *slog.Logger) (*listeners, error) {
	l := &listeners{}
	for _, door := range []struct {
		key, address string
		into         *net.Listener
	}{
		{"listen.zookeeper", addresses.ZooKeeper, &l.zookeeper},
		{"listen.admin", addresses.Admin, &l.admin},
		{"listen.peer", addresses.Peer, &l.peer},
		{"listen.zookeeper_tls", addresses.ZooKeeperTLS, &l.tls},
		{"listen.http_tls", addresses.HTTPTLS, &l.httpTLS},
		{"listen.http", addresses.PlainHTTP(), &l.http},
	} {
		if door.address == "" {
			continue
		}
		var cfg net.ListenConfig
		cfg.SetMultipathTCP(false) // with Go's default, the kernel sets up MPTCP for every connection and drops it again
		listener, err := cfg.Listen(ctx, "tcp", door.address)
		if door.address == config.DefaultHTTP && errors.Is(err, syscall.EADDRINUSE) {
			log.Warn("the console and the HTTP API are off, because their port is in use: set listen.http to another address, or to off", "address", config.DefaultHTTP)
			continue
		}
		if err != nil {
			l.close()
			return nil, cannotListen(door.key, door.address, err)
		}
		*door.into = listener
	}
	return l, nil
}

func cannotListen(key, address string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s: %s is in use; is another server running? Choose another address with --%s", key, address, key)
	}
	return fmt.Errorf("%s: %w", key, err)
}

func (l *listeners) close() {
	for _, listener := range []net.Listener{l.zookeeper, l.admin, l.peer, l.tls, l.http, l.httpTLS} {
		if listener != nil {
			_ = listener.Close()
		}
	}
}

// leaveTime is how long the clients of a removed member have to move to another one.
const leaveTime = 10 * time.Second
