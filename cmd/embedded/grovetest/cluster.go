// Package grovetest starts whole Grove servers in the process of a test.
//
//	cluster := grovetest.Start(t, grovetest.Options{Members: 3, Secured: true})
//	c, err := client.Dial(t.Context(), cluster.ClientConfig())
//
// Each member is a server of package embedded, with validators, NATS, etcd's port and HTTP, on free ports of 127.0.0.1 and
// in a temporary folder. [Cluster.InstallRule] has an example for a validator, package sdk/plugin one for a frontend, and
// sdk/mirror/natsmirror one for a subscriber.
//
// A test that needs only ZooKeeper's protocol, or lost replies, can use the smaller sdk/clienttest.
package grovetest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	maxMembers   = 7
	startTimeout = 2 * time.Minute // against a hang
	pollInterval = 5 * time.Millisecond
)

// Options describes a cluster. The zero value is one member that is open to all clients.
type Options struct {
	// Members is the number of members, up to 7. 0 means 1.
	Members int
	// Secured gives the cluster the configuration of "grove init": TLS at every port, a closed root, and no client without
	// a login. See [Cluster.Login].
	Secured bool
	// Settings has keys of koanf.yaml for all members, such as "nats.enabled". They override those that this package sets.
	Settings map[string]any
	// Frontends run in each member.
	Frontends []embedded.Frontend
	// Log receives the logs, with the member's name before each line. The default is the test's output, or none for Open.
	Log io.Writer
}

// Cluster is a running cluster. Its members have the indexes 0, 1, … and the names n1, n2, …; any other index panics.
// Many goroutines may use it at once.
type Cluster struct {
	dir     string
	ports   reservations
	members []*member

	tls            *tls.Config // nil in an open cluster
	user, password string

	changing sync.Mutex // is held while members start or stop, and guards closed
	closed   bool
}

type member struct {
	name   string
	config embedded.Config
	server atomic.Pointer[embedded.Server] // of the last start; nil before the first
}

// Start starts a cluster, and closes it when the test ends. The test fails if the cluster does not serve within two minutes.
func Start(t testing.TB, opts Options) *Cluster {
	t.Helper()
	if opts.Log == nil {
		opts.Log = t.Output()
	}
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	c, err := Open(ctx, opts)
	if err != nil {
		t.Fatalf("grovetest: %v", err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("grovetest: %v", err)
		}
	})
	return c
}

// Open starts a cluster for an example or for TestMain, and returns when all members serve. ctx limits only that wait. The
// caller must close the cluster.
func Open(ctx context.Context, opts Options) (*Cluster, error) {
	opts.Members = cmp.Or(opts.Members, 1)
	if opts.Members < 1 || opts.Members > maxMembers {
		return nil, fmt.Errorf("a cluster has from 1 to %d members, and not %d", maxMembers, opts.Members)
	}
	dir, err := os.MkdirTemp("", "grovetest")
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	err = c.configure(ctx, opts)
	if err == nil {
		err = start(ctx, c.members)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Member returns the server of a member. A restart replaces it with another one.
func (c *Cluster) Member(index int) *embedded.Server { return c.members[index].server.Load() }

// Leader waits until a running member leads, and returns its index.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	for ctx.Err() == nil {
		for i, m := range c.members {
			status, err := c.Member(i).Host().Status(ctx)
			if err == nil && status.Serving && status.Leader == m.name {
				return i, nil
			}
		}
		sleep.For(ctx, pollInterval)
	}
	return 0, fmt.Errorf("no member leads: %w", context.Cause(ctx))
}

// Stop stops a member as SIGTERM would. The member keeps its data and its addresses.
func (c *Cluster) Stop(index int) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	return stop([]*member{c.members[index]})
}

// Restart stops the given members if they run, starts them together, and waits until they serve. They need a majority for
// that, so name enough members in one call.
func (c *Cluster) Restart(ctx context.Context, index int, more ...int) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if c.closed {
		return errors.New("the cluster is closed")
	}
	chosen := []*member{c.members[index]}
	for _, i := range more {
		if !slices.Contains(chosen, c.members[i]) {
			chosen = append(chosen, c.members[i])
		}
	}
	if err := stop(chosen); err != nil {
		return err
	}
	return start(ctx, chosen)
}

// Close stops all members, and deletes their data. It may be called again.
func (c *Cluster) Close() error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.closed = true
	err := stop(c.members)
	c.ports.release()
	return errors.Join(err, os.RemoveAll(c.dir))
}

// start starts members at the same time. The first error ends the wait of the others.
func start(ctx context.Context, members []*member) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, m := range members {
		group.Go(func() error {
			server, err := embedded.Start(ctx, m.config)
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			m.server.Store(server)
			return nil
		})
	}
	return group.Wait()
}

// stop stops members at the same time.
func stop(members []*member) error {
	var group errgroup.Group
	for _, m := range members {
		if server := m.server.Load(); server != nil {
			group.Go(server.Close)
		}
	}
	return group.Wait()
}
