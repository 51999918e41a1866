package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/zookeeper/learner"
	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/data/migration"
	"github.com/grove-coordination/grove/cmd/internal/server/audit"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/cmd/internal/setup/kubernetes"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

// leaveTime is the time that the clients of a removed member have to move to another member.
const leaveTime = 10 * time.Second

// moduleCache is the folder of the compiled validators in the data folder.
const moduleCache = "wasm-cache"

// backend holds the core and the parts that the core calls: the validator engine, the audit log and the NATS relay.
type backend struct {
	node  *core.Node
	relay *nats.Relay // nil without NATS
	audit *audit.Log  // nil for none

	log    *slog.Logger
	opened []part // in the order in which they were opened
}

// part is something that the backend must close, with its name for the log.
type part struct {
	name   string
	closer io.Closer
}

// backendOptions has the parts of a server that exist before its backend.
type backendOptions struct {
	ports   *listeners
	memory  memoryBudget
	pacer   *gcpacer.Pacer
	metrics *metrics.Metrics
	log     *slog.Logger
	exit    func(cause error) // stops the server
	plugins *pluginControl
	vitals  func() []byte    // see core.Config
	now     func() time.Time // likewise

	damagedModules interface{ Add() }

	credentials *credentials.Store
	firstAdmin  *core.FirstAdmin // nil for none
	logins      sdk.LoginGuard
	providers   *openid.Verifier
	keys        *datakey.Keyring // nil for none
	votersFile  string           // see core.Config
}

// openBackend opens the data folder and starts the core. A server that joins a cluster waits here until it is admitted
// or ctx ends. After an error nothing stays open.
func openBackend(ctx context.Context, cfg *config.Config, opts backendOptions) (_ *backend, err error) {
	b := &backend{log: opts.log}
	defer func() {
		if err != nil {
			b.close()
		}
	}()
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("data.dir: %w", err)
	}

	conf := coreConfig(ctx, cfg, opts.ports, b.log)
	conf.FirstAdmin, conf.VotersFile = opts.firstAdmin, opts.votersFile
	conf.GiveUp = ctx.Done()
	conf.Frontends = opts.plugins.handle
	conf.Now = opts.now
	conf.Vitals = opts.vitals
	conf.LastCrowded = func() time.Time { return opts.ports.admission.State().LastCrowded }
	conf.Cipher = opts.keys.Cipher()
	conf.OnShortage = func(err error) { opts.exit(fmt.Errorf("exits to be restarted: %w", err)) }
	conf.Timings = opts.metrics.Timings
	conf.Timings.Snapshot = func(took time.Duration) {
		opts.metrics.Timings.Snapshot(took)
		opts.pacer.SnapshotDone()
	}
	if err := b.openEngine(&conf, opts); err != nil {
		return nil, err
	}
	conf.ListedFor = opts.credentials.ListedFor(cfg.Etcd.TLS)
	conf.PeerTLS, conf.IsSuper, conf.HasSuper = opts.credentials.PeerTLS(), opts.credentials.IsSuper, opts.credentials.HasSuper
	conf.FileUser, conf.HasFileUser, conf.Logins = opts.credentials.FileUser, opts.credentials.HasFileUser, opts.logins
	conf.Ensemble = &migration.Ensemble{Ensemble: learner.Ensemble{TLS: conf.PeerTLS, Login: opts.credentials.EnsembleLogin}}
	conf.VerifyToken = opts.providers.Verify
	opts.memory.fitCore(&conf)
	if err := b.openRelay(ctx, &conf, cfg.NATS); err != nil {
		return nil, err
	}
	if err := b.openAuditLog(&conf, cfg.Log.Audit); err != nil {
		return nil, err
	}

	if b.node, err = core.Open(conf); err != nil {
		return nil, err
	}
	b.closeLater("node", b.node)
	if opts.keys.KeyID() != "" { // only now, because the core has accepted the key and locked the folder
		if err := os.RemoveAll(filepath.Join(conf.Dir, moduleCache)); err != nil {
			return nil, fmt.Errorf("data.dir: the compiled validators in clear text cannot be deleted: %w", err)
		}
	}
	opts.pacer.Loaded(func() bool { return b.node.Activity().Snapshot })
	b.startRelay()
	return b, nil
}

// coreConfig translates the settings that the core takes as they are.
func coreConfig(ctx context.Context, cfg *config.Config, ports *listeners, log *slog.Logger) core.Config {
	members := make([]cluster.Member, len(cfg.Members))
	for i, m := range cfg.Members {
		members[i] = cluster.Member{ID: m.ID, Addr: m.Addr}
	}
	return core.Config{
		ID:     cfg.NodeID,
		Dir:    cfg.DataDir,
		Logger: log,

		Peer:           cfg.Listen.Peer,
		PeerListener:   ports.peer,
		Members:        members,
		Join:           cfg.Cluster.Join,
		Pods:           kubernetes.StatefulSet(ctx, cfg),
		Observer:       cfg.Cluster.Observer,
		Clients:        cfg.Cluster.Clients,
		PublishClients: cfg.Cluster.PublishClients,
		Serves:         ports.clientAddress(),
		FixedMembers:   !cfg.Cluster.Reconfig,
		ReadOnly:       cfg.Cluster.ReadOnly,
		Compare:        cmp.Or(cfg.Cluster.Compare, -1), // for the core, -1 means never
		LeaveTime:      leaveTime,

		ElectionTimeout: cfg.Cluster.ElectionTimeout,

		CloseRoot:     cfg.CloseRoot,
		Digest:        cfg.Digest,
		LoginRequired: cfg.LoginRequired(),

		AccountStreams: cfg.NATS.AccountStreams,

		MinTimeout:      cfg.Session.MinTimeout,
		MaxTimeout:      cfg.Session.MaxTimeout,
		MaxUnanswered:   cfg.Session.MaxUnanswered,
		MaxUserSessions: cfg.Session.MaxPerUser,
		MaxWriteRate:    cfg.Session.MaxWriteRate,
		SharedWriteRate: cfg.Session.SharedWriteRate,
		ClientMemory:    cfg.ClientMemory,
		MaxWatches:      cfg.Session.MaxWatches,
		MaxData:         cfg.ZooKeeper.MaxFrame,
		MaxDataOf:       maxDataOf(cfg),

		MinFree:          uint64(max(cfg.MinFree, 3*int64(cfg.ZooKeeper.MaxFrame))), // an entry exceeds its file, and the next one follows
		ScrubInterval:    cmp.Or(cfg.Scrub, -1),
		Sweep:            cfg.Sweep,
		SlowWrite:        cfg.Log.Slow,
		SnapshotEntries:  cfg.Snapshot.Entries,
		SnapshotInterval: cfg.Snapshot.Interval,
		FeedDiskBytes:    cfg.FeedDiskBytes(),
		KeyHistoryBytes:  cfg.Etcd.MaxHistory,
		UnreadBytes:      cfg.NATS.AccountMaxBytes,
		FeedDiskAge:      cfg.Feed.DiskAge,
		Feed:             feed.Limits{Bytes: cfg.Feed.MaxBytes, Age: cfg.Feed.MaxAge, Details: cfg.Feed.Details || cfg.NATS.Enabled && cfg.NATS.Details},
	}
}

// openEngine gives the core the engine that runs validators. Wazero can only keep compiled modules in clear text, so a
// server that encrypts has no cache.
func (b *backend) openEngine(conf *core.Config, opts backendOptions) error {
	settings := wasm.Config{Logger: b.log, Damaged: opts.damagedModules, TotalMemory: opts.memory.watcher.InstanceBytes()}
	if opts.keys.KeyID() == "" {
		settings.CacheDir = filepath.Join(conf.Dir, moduleCache)
	}
	engine, err := wasm.New(settings)
	if err != nil {
		return err
	}
	b.closeLater("validator engine", engine)
	opts.memory.watcher.OnShortage(engine.FreeIdle)
	opts.metrics.ObserveEngine(engine)
	conf.Engine = engine
	return nil
}

// openAuditLog gives the core an audit log in the named file. Without a name it does nothing.
func (b *backend) openAuditLog(conf *core.Config, file string) error {
	if file == "" {
		return nil
	}
	auditLog, err := audit.Open(file, b.log)
	if err != nil {
		return fmt.Errorf("log.audit: %w", err)
	}
	if err := auditLog.UseKey(filepath.Join(conf.Dir, "audit.key"), conf.Digest); err != nil {
		b.log.Warn("the tags of logins in the audit log will change at the next start", "error", err)
	}
	b.closeLater("audit log", auditLog)
	b.audit, conf.Audit, conf.AuditReadsParts = auditLog, auditLog.Add, true
	return nil
}

const relayName = "relay of the NATS servers"

// openRelay opens the relay to the NATS frontend. The core passes it the other members' connections, if the settings allow.
func (b *backend) openRelay(ctx context.Context, conf *core.Config, settings config.NATS) (err error) {
	if b.relay, err = newRelay(ctx, settings); err != nil || b.relay == nil {
		return err
	}
	b.closeLater(relayName, b.relay)
	if mayJoinNATS(&settings) {
		conf.Link = b.relay.Serve
	}
	if consumers := b.natsConsumers(); settings.JetStream {
		conf.Consumers, conf.StreamProgress = consumers.Names, consumers.AddProgress
	}
	return nil
}

// startRelay lets the relay connect to the other members through the running core.
func (b *backend) startRelay() {
	if b.relay == nil {
		return
	}
	b.relay.Start(b.node.Link)
	// The core waits for the relay's connections when it closes, so the relay must close first. Closing it twice is safe.
	b.closeLater(relayName, b.relay)
}

func (b *backend) closeLater(name string, closer io.Closer) {
	b.opened = append(b.opened, part{name, closer})
}

// close closes the parts in the reverse order of their opening. It logs a failure and continues with the next part.
func (b *backend) close() {
	for _, p := range slices.Backward(b.opened) {
		if err := p.closer.Close(); err != nil {
			b.log.Error("close failed", "what", p.name, "error", err)
		}
	}
}
