package soak

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/client"
)

// cluster is the server processes. One goroutine at a time does something to them.
type cluster struct {
	*testcluster.Cluster
	cfg     *Config
	nodes   []*node
	spare   *node // is a member only during a fault; nil if no fault changes the members
	members string
	whole   *whole     // nil without Config.Whole
	random  *rand.Rand // for the details of faults
	limits  processorLimits

	tracer *tracer // of the disk fault that lasts at the moment
	missed bool    // the present fault had no effect

	mounted  []string // small disks
	restored func()   // called when all nodes have stopped and older data are about to come back
}

// node is one server.
type node struct {
	*testcluster.Server
	previous atomic.Bool  // its latest process runs the last release
	holders  atomic.Int32 // how many of the two locks of this node its own clients hold
}

// startCluster starts all nodes and waits until they serve. The caller closes a cluster that is not nil.
func startCluster(ctx context.Context, cfg *Config) (*cluster, error) {
	options := testcluster.Options{Program: cfg.Binary, Dir: cfg.Dir, Servers: cfg.Nodes,
		Namespaces: cfg.Part, Relay: cfg.usesRelay(), RoundTrip: cfg.RoundTrip}
	if slices.ContainsFunc(cfg.asked, needsMembers) {
		options.Servers++ // for the spare node
	}
	servers, err := testcluster.New(options)
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: servers, cfg: cfg, random: rand.New(rand.NewPCG(cfg.Seed, 3))}
	for i, server := range c.Servers {
		if cfg.Previous != "" && i < cmp.Or(cfg.PreviousNodes, cfg.Nodes) {
			server.Program = cfg.Previous
		}
		if i < cfg.Nodes {
			c.nodes = append(c.nodes, &node{Server: server})
		} else {
			c.spare = &node{Server: server}
		}
	}
	err = c.limitProcessors()
	if err != nil {
		return c, err
	}
	if cfg.Whole {
		if c.whole, err = newWhole(c); err != nil {
			return c, err
		}
	}
	c.members = testcluster.Members(c.Servers[:cfg.Nodes])
	if cfg.NATS && !cfg.Load { // a load needs a larger stream than these disks hold
		if err := c.mountDisks(); err != nil {
			fmt.Fprintf(cfg.Out, "the disks of NATS are not filled, because small ones cannot be mounted: %v\n", err)
		}
	}
	for _, node := range c.nodes {
		if err := c.start(node); err != nil {
			return c, err
		}
	}
	if err := c.await(ctx); err != nil {
		return c, err
	}
	if cfg.Whole {
		if err := c.whole.setUp(ctx, c); err != nil {
			return c, err
		}
	}
	return c, cfg.require(needsStrace, c.checkTracer)
}

// usesRelay reports whether the members reach each other through this process. A run with a crowd avoids that where it can,
// because the clients' side of the handshakes would delay raft's heartbeats.
func (c *Config) usesRelay() bool {
	return c.RoundTrip > 0 || c.Whole && (c.Crowd == 0 || c.Part) || slices.ContainsFunc(c.asked, needsRelay)
}

// all returns the nodes and the spare one, by index.
func (c *cluster) all() []*node {
	if c.spare == nil {
		return c.nodes
	}
	return append(slices.Clip(c.nodes), c.spare)
}

// start starts a stopped node as one of the first members.
func (c *cluster) start(n *node) error { return c.launch(n, "--cluster.members="+c.members) }

// launch starts a stopped node with the flags that name its cluster. Its output goes to a file beside its data folder.
func (c *cluster) launch(n *node, membership ...string) error {
	args := []string{"--zookeeper.max_per_address=0", "--session.min_timeout=1s", "--snapshot.entries=500", "--snapshot.interval=2s"}
	args = append(args, membership...)
	args = append(args, "--listen.http="+n.HTTP)
	if n.Program == c.cfg.Binary && slices.ContainsFunc(c.cfg.asked, needsOwnRelease) {
		args = append(args, "--data.scrub="+scrubInterval.String())
	}
	published := eventsPath + "," + loadRoot + "/**"
	if c.whole != nil {
		args = append(args, c.whole.flags(n)...)
		published += "," + teams.Root + "/*/values/*," + teams.Root + "/*/bulk/*," + teams.Root + "/*/marker," + teams.PrivateNode
		published += "," + teams.BankPaths
	} else if c.spare != nil {
		args = append(args, "--auth.super="+superHash)
	}
	if c.cfg.NATS {
		args = append(args, "--nats.listen="+n.NATS, "--nats.store_dir="+n.store(), "--nats.paths="+published)
	} else {
		args = append(args, "--nats.enabled=false")
	}
	n.previous.Store(n.Program == c.cfg.Previous)
	return n.Start(args...)
}

// crash kills a node. It returns an error if the node has exited by itself.
func (n *node) crash() error {
	err := n.Signal(os.Kill)
	_ = n.Wait() // says that it was killed
	return err
}

// close kills whatever runs.
func (c *cluster) close() {
	if c.tracer != nil {
		c.tracer.stop()
	}
	if c.whole != nil {
		c.whole.memory.stop()
	}
	c.Close()
	c.limits.remove()
	c.unmountDisks()
}

// patience bounds every wait for the cluster.
const patience = time.Minute

// await waits until every node serves.
func (c *cluster) await(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := n.AwaitServing(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitRecovery waits until every node serves, and all clients of the teams work.
func (c *cluster) awaitRecovery(ctx context.Context) error {
	if err := c.await(context.WithoutCancel(ctx)); err != nil || c.whole == nil {
		return err
	}
	return c.whole.teams.AwaitProgress(ctx)
}

// leader is the node that says it leads, or any when none does.
func (c *cluster) leader() *node {
	for _, n := range c.nodes {
		if n.Status().Leads() {
			return n
		}
	}
	return c.nodes[0]
}

// clients returns the settings of a client with all addresses, those of one node first.
func (c *cluster) clients(first int) client.Config {
	list := []string{c.nodes[first%len(c.nodes)].ZooKeeper}
	for _, n := range c.nodes {
		if n.ZooKeeper != list[0] {
			list = append(list, n.ZooKeeper)
		}
	}
	return client.Config{Servers: list, Timeout: sessionTime, Dial: c.nodes[0].dial}
}

// dial connects to a port of any node. If the nodes have TLS, it uses the present certificate of soakUser.
func (n *node) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if n.AdminTLS == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return (&tls.Dialer{Config: n.AdminTLS()}).DialContext(ctx, network, address)
}

// eventually waits until a condition is true, and returns false if that takes longer than limit.
func eventually(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
