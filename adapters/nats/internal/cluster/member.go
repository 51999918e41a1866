package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

const (
	checkInterval = time.Second // between checks of the members, the server's health and the replicas
	retryDelay    = 250 * time.Millisecond
	quietWait     = 10 * time.Second // how long a member waits for others before it reports that
)

var (
	errNewMembers = errors.New("the members have changed")
	errNoRoute    = errors.New("the embedded server of another member runs, and has no route to this server")
	errNoMembers  = errors.New("the Grove server does not know its members yet")
)

// restart wraps the reason why the server must restart with other routes, or without any.
type restart struct{ error }

// waiting wraps a failure that is part of every start, unless it lasts.
type waiting struct{ error }

// IsJoin reports whether an error of this package means that the server must restart with other routes.
func IsJoin(err error) bool {
	_, ok := errors.AsType[restart](err)
	return ok
}

// Config describes a member.
type Config struct {
	Host      sdk.Host
	Server    embedded.Config
	Relay     string   // the address and secret of the relay
	Form      bool     // run standalone if too few other servers can join
	Founders  []string // the members of a new Grove cluster, which count until the Grove server knows better
	TreeDir   string   // the node below which the members coordinate
	Activator Activator

	// StreamIDs returns the IDs of the accounts' streams. It may be nil.
	StreamIDs func(ctx context.Context) []int64

	// CheckLogins is the method Check of the member's fence.Fence. It may be nil.
	CheckLogins func()

	// NoteLoss is told that a new shared stream may replace a stream that this member has never seen.
	NoteLoss func()

	Report func(error) // is told why the member cannot publish yet, each time a step has failed
	Log    *slog.Logger
}

// Member holds what a member keeps across the restarts of its embedded server. One goroutine uses it.
type Member struct {
	config     Config
	generation generation
	dirs       dirs
	registry   registry
	repairs    repairs // belongs to a goroutine of Watch while that runs

	started, next placement // of the running server, and of the next one; Watch may set next before it ends its context
	since         time.Time // from when the member has waited for absent ones; zero while it does not
}

// placement overrides how a server starts. With the zero value, the folder and the members decide.
type placement struct {
	alone bool     // standalone, although there are other members
	join  bool     // with routes, although it has standalone streams
	only  []string // with routes to these members only
}

// NewMember returns a member.
func NewMember(c Config) *Member {
	return &Member{config: c, dirs: dirs(c.Server.StoreDir), registry: registry{host: c.Host, dir: c.TreeDir}}
}

// Start starts the embedded server at the address listen. The Cluster is nil if the server is standalone. A server without
// data rests until [Member.Wake]. The caller must first stop the server and then close the Cluster.
func (m *Member) Start(ctx context.Context, listen string) (*embedded.Server, *Cluster, error) {
	if err := m.enterGeneration(); err != nil {
		return nil, nil, fmt.Errorf("store_dir: %w", err)
	}
	if m.started, m.next = m.next, (placement{}); m.started.only == nil {
		m.since = time.Time{}
	}
	if err := m.dirs.dropUnfounded(); err != nil {
		return nil, nil, fmt.Errorf("store_dir: %w", err)
	}
	self, others, clustered, err := m.findPeers(ctx)
	if err != nil {
		return nil, nil, err
	}
	config := m.config.Server
	config.Listen = listen
	if !clustered {
		config.Rest = !m.dirs.hasStandaloneStreams()
		server, err := embedded.Start(config, m.config.Log, nil)
		return server, nil, err
	}
	if err := m.repairs.run(m.dirs); err != nil {
		return nil, nil, err
	}
	config.Rest = !m.dirs.hasJoined()
	if !config.Rest {
		config.StreamIDs = m.streamIDs(ctx)
	}
	c := newCluster(m.config, self, others)
	c.routes.generation = &m.generation
	if err := c.start(config, m.config); err != nil {
		return nil, nil, err
	}
	return c.server, c, nil
}

// findPeers reports whether the server gets routes, and returns the ids of this member and the others. A server that has
// joined stays in the NATS cluster, even as the last one, unless it has lost its data.
func (m *Member) findPeers(ctx context.Context) (self string, others []string, clustered bool, err error) {
	joined, p := m.dirs.hasJoined(), m.started
	if !joined && m.config.Form && (p.alone || m.dirs.hasStandaloneStreams() && !p.join && p.only == nil) {
		return "", nil, false, nil
	}
	for {
		status, err := treeclient.AwaitStatus(ctx, m.config.Host)
		if err != nil {
			return "", nil, false, err
		}
		others, ok := otherMembers(status)
		switch {
		case p.only != nil:
			return status.NodeID, p.only, true, nil
		case ok && len(others) == 0:
			err = m.dirs.leaveIfEmpty()
			return status.NodeID, nil, m.dirs.hasJoined(), err
		case ok:
			return status.NodeID, others, true, nil
		case !joined && slices.Contains(m.config.Founders, status.NodeID): // clients can connect before the first election
			others = slices.DeleteFunc(slices.Sorted(slices.Values(m.config.Founders)), func(id string) bool { return id == status.NodeID })
			return status.NodeID, others, len(others) > 0, nil
		}
		delay := jsapi.MinRetryDelay
		if joined && len(status.Members) > 0 { // it was removed, or is about to learn that it is a member
			delay = retryDelay
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return "", nil, false, context.Cause(ctx)
		}
	}
}

// otherMembers returns the sorted ids of the other members. It returns false while the Grove server does not know its
// cluster.
func otherMembers(status sdk.Status) (others []string, ok bool) {
	for _, m := range status.Members {
		if m.ID == status.NodeID {
			ok = true
		} else {
			others = append(others, m.ID)
		}
	}
	slices.Sort(others)
	return others, ok
}

// members returns the status and the other members, or an error while they are unknown.
func (m *Member) members(ctx context.Context) (status sdk.Status, others []string, err error) {
	if status, err = m.config.Host.Status(ctx); err != nil {
		return status, nil, err
	}
	others, ok := otherMembers(status)
	if !ok {
		return status, nil, waiting{errNoMembers}
	}
	return status, others, nil
}

// waited returns how long the member has waited for absent ones. Only the time in which its Grove cluster works counts.
func (m *Member) waited(status sdk.Status) time.Duration {
	if !status.Serving && !isMigrating(status) || m.since.IsZero() {
		m.since = time.Now()
	}
	return time.Since(m.since)
}

// isMigrating reports whether the cluster works, but copies or follows a ZooKeeper ensemble. It then gives no session, so no
// member has written anything to the tree.
func isMigrating(status sdk.Status) bool {
	return !status.Serving && strings.Contains(status.Why, "a ZooKeeper ensemble")
}

// Watch returns a context that ends when the embedded server must restart: to join the NATS cluster (see [IsJoin]), to
// repair a copy (see [IsRepair]), or with [embedded.ErrStalled] or [ErrRemoved].
// C is the result of Start, and the server must not rest.
func (m *Member) Watch(ctx context.Context, c *Cluster, stall embedded.StallDetector) (watched context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup // its goroutines end with watched
	if c == nil {
		running.Go(func() { cancel((&formation{Member: m, ready: readiness{registry: m.registry}}).run(watched)) })
	} else {
		running.Go(func() {
			cancel(everyCheck(watched, func(now time.Time) error { return m.check(watched, c, &stall, now) }))
		})
		running.Go(func() { cancel(c.upkeep(watched, &m.repairs, m.config.Server.StoreDir)) })
		running.Go(func() { m.announceCluster(watched, c) })
	}
	return watched, func() { cancel(nil); running.Wait() }
}

// announceCluster makes sure that the tree says that a NATS cluster exists. That keeps the members that come later from
// founding another one.
func (m *Member) announceCluster(ctx context.Context, c *Cluster) {
	for m.registry.ensureFounders(ctx, append([]string{c.self}, c.others...), m.generation.own) != nil {
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
			return
		}
	}
}

// check removes the servers of former members, and returns why the embedded server must restart, or nil.
func (m *Member) check(ctx context.Context, c *Cluster, stall *embedded.StallDetector, now time.Time) error {
	status, err := m.config.Host.Status(ctx)
	if err != nil {
		return nil // the Grove server is stopping, and stops the adapter too
	}
	if err := c.departures.checkSelf(status, c.self); err != nil {
		return err
	}
	if err := c.followMembers(ctx, status); err != nil {
		m.config.Log.Debug("the server of a removed member still counts in the NATS cluster", "error", err)
	}
	m.abandonIfStuck(ctx, c, status)
	if err := m.generation.check(); err != nil {
		return err
	}
	if m.started.only != nil && m.lacksRoute(ctx, c, status, now) {
		return restart{errNoRoute}
	}
	err = c.server.StoreError()
	if stall.Stalled(err != nil && status.Serving, now) { // the server of a removed member has no streams, and that is no failure
		return fmt.Errorf("%w: %w", embedded.ErrStalled, err)
	}
	return nil
}

// lacksRoute reports whether this server has begun without a member whose server now runs, and does not dial it either. That
// happens if both have taken each other for absent.
func (m *Member) lacksRoute(ctx context.Context, c *Cluster, status sdk.Status, now time.Time) bool {
	others, _ := otherMembers(status)
	routed := slices.Concat(c.others, c.connected(others))
	running := m.withRoutes(ctx, c.self, slices.DeleteFunc(others, func(id string) bool { return slices.Contains(routed, id) }))
	c.unrouted.note(len(running) == 0, now)
	return len(running) > 0 && now.Sub(c.unrouted.since) >= quietWait
}

// retry calls do until it succeeds, asks for a restart, or ctx ends. It reports the failures, and repeats quickly at first
// because clients may be waiting.
func (m *Member) retry(ctx context.Context, do func() error) error {
	for began := time.Now(); ; {
		err := do()
		if err == nil || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if IsJoin(err) {
			return err
		}
		delay := min(jsapi.MinRetryDelay+time.Since(began)/50, retryDelay)
		if errors.Is(err, errBusy) {
			began = time.Now()
		} else if _, usual := errors.AsType[waiting](err); !usual || time.Since(began) >= quietWait {
			m.config.Report(err)
			delay = max(retryDelay, min(time.Since(began)/10, checkInterval))
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Unwrap returns the reason.
func (r restart) Unwrap() error { return r.error }

// Unwrap returns the failure.
func (w waiting) Unwrap() error { return w.error }
