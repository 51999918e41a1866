package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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
)

// The reasons why a standalone server must restart as a server of the NATS cluster.
var (
	errNewMembers = errors.New("the cluster has more members")
	errFormed     = errors.New("the embedded servers of the members have formed a NATS cluster")
)

// IsJoin reports whether [Member.Watch] has ended its context because the server must restart to join the NATS cluster.
func IsJoin(err error) bool { return errors.Is(err, errNewMembers) || errors.Is(err, errFormed) }

// Config describes a member.
type Config struct {
	Host    sdk.Host
	Server  embedded.Config
	Relay   string // the address and secret of the relay
	Form    bool   // stay standalone until the servers of the other members can join
	TreeDir string // the node below which the members coordinate

	Report func(error) // is told why the member cannot publish yet, each time a step has failed
	Log    *slog.Logger
}

// Member holds what a member keeps across the restarts of its embedded server. One goroutine uses it.
type Member struct {
	config   Config
	dirs     dirs
	registry registry
	moveLock *moveLock
	repairs  repairs // belongs to a goroutine of Watch while that runs
}

// NewMember returns a member. The caller must close it.
func NewMember(c Config) *Member {
	c.Server.SystemAccount = true
	r := registry{host: c.Host, dir: c.TreeDir}
	return &Member{config: c, dirs: dirs(c.Server.StoreDir), registry: r, moveLock: &moveLock{registry: r}}
}

// Close lets other members move their streams, if this one has not finished.
func (m *Member) Close() { m.moveLock.release() }

// Start starts the embedded server at the address listen. The Cluster is nil if the server is standalone. The caller must
// first stop the server and then close the Cluster.
func (m *Member) Start(ctx context.Context, listen string) (*embedded.Server, *Cluster, error) {
	self, others, clustered, err := m.findPeers(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !clustered && !m.config.Form || clustered && m.dirs.hasStandaloneStreams() { // before others can create these streams
		if err := m.retry(ctx, func() error { return m.registry.setClaim(ctx, true) }); err != nil {
			return nil, nil, err
		}
	}
	config := m.config.Server
	config.Listen = listen
	if !clustered {
		server, err := embedded.Start(config, m.config.Log, nil)
		return server, nil, err
	}
	if err := m.repairs.run(m.dirs); err != nil {
		return nil, nil, err
	}
	c := newCluster(m.config, self, others)
	if err := c.start(config, true); err != nil {
		return nil, nil, err
	}
	return c.server, c, nil
}

// findPeers reports whether the server belongs to the NATS cluster, and returns the ids of this member and the others. A
// server that has joined stays in the NATS cluster, even as the last one, unless it has lost its data.
func (m *Member) findPeers(ctx context.Context) (self string, others []string, clustered bool, err error) {
	if m.config.Form && !m.dirs.hasJoined() {
		return "", nil, false, nil
	}
	for {
		status, err := treeclient.AwaitStatus(ctx, m.config.Host)
		if err != nil {
			return "", nil, false, err
		}
		if others, ok := otherMembers(status); ok {
			if len(others) == 0 {
				err = m.dirs.leaveIfEmpty()
			}
			return status.NodeID, others, len(others) > 0 || m.dirs.hasJoined(), err
		}
		select { // the Grove server does not know its members yet
		case <-time.After(retryDelay):
		case <-ctx.Done():
			return "", nil, false, context.Cause(ctx)
		}
	}
}

// otherMembers returns the ids of the other members. It returns false while the Grove server does not know its own cluster.
func otherMembers(status sdk.Status) (others []string, ok bool) {
	for _, m := range status.Members {
		if m.ID == status.NodeID {
			ok = true
		} else {
			others = append(others, m.ID)
		}
	}
	return others, ok
}

// Watch returns a context that ends when the embedded server must restart: to join the NATS cluster (see [IsJoin]), to
// repair a copy (see [IsRepair]), or with [embedded.ErrStalled]. C is the result of Start. The context ctx must outlive the
// server, because the member takes the lock for moving its streams before the restart.
func (m *Member) Watch(ctx context.Context, c *Cluster, stall embedded.StallDetector) (watched context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup // its goroutines end with watched
	if c == nil && m.config.Form {
		running.Go(func() { cancel(m.newFormation().run(watched, ctx)) })
	} else {
		running.Go(func() {
			cancel(everyCheck(watched, func(now time.Time) error { return m.check(watched, c, &stall, now) }))
		})
	}
	if c != nil {
		running.Go(func() { cancel(c.upkeep(watched, &m.repairs)) })
	}
	if c != nil && m.config.Form {
		running.Go(func() { m.announceCluster(watched, c) })
	}
	return watched, func() { cancel(nil); running.Wait() }
}

// announceCluster makes sure that the tree says that a NATS cluster exists, which it may not after a restore. A member
// that has not joined would otherwise wait for a majority of ready members, and those that have joined are never ready.
func (m *Member) announceCluster(ctx context.Context, c *Cluster) {
	for m.registry.ensureFounders(ctx, append([]string{c.self}, c.others...)) != nil {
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
	if c == nil {
		if others, ok := otherMembers(status); ok && len(others) > 0 {
			return fmt.Errorf("%w: %s", errNewMembers, strings.Join(others, ", "))
		}
		return nil
	}
	if err := c.followMembers(ctx, status); err != nil {
		m.config.Log.Debug("the server of a removed member still counts in the NATS cluster", "error", err)
	}
	err = c.server.StoreError()
	if stall.Stalled(err != nil && status.Serving, now) { // the server of a removed member has no streams, and that is no failure
		return fmt.Errorf("%w: %w", embedded.ErrStalled, err)
	}
	return nil
}

// retry calls do until it succeeds or ctx ends, and reports each failure.
func (m *Member) retry(ctx context.Context, do func() error) error {
	for delay := retryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		err := do()
		if err == nil || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		m.config.Report(err)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
