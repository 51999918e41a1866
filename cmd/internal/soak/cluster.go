package soak

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// cluster is the server processes. One goroutine at a time does something to them.
type cluster struct {
	cfg     *Config
	net     *network
	nodes   []*node
	spare   *node // is a member only during a fault; nil if no fault changes the members
	members string
	random  *rand.Rand // for the details of faults

	relay  *relay  // nil if no fault needs it
	tracer *tracer // of the disk fault that lasts at the moment
	missed bool    // the present fault had no effect

	mounted  []string // small disks
	restored func()   // called when all nodes have stopped and older data are about to come back

	isRestored bool
}

// node is one server. Its addresses stay the same from one process to the next.
type node struct {
	id                                      string
	index                                   int
	zookeeper, admin, peer, nats, http, dir string
	advertised                              string    // its address in the member list: peer, or that of the relay
	binary                                  string    // that it is started with
	process                                 *exec.Cmd // nil while it does not run

	// Of the latest process, for other goroutines.
	pid      atomic.Int64
	previous atomic.Bool // it runs the earlier release

	holders atomic.Int32 // how many of the two locks of this node its own clients hold
}

// startCluster starts all nodes and waits until they serve.
func startCluster(ctx context.Context, cfg *Config, n *network) (*cluster, error) {
	c := &cluster{cfg: cfg, net: n, random: rand.New(rand.NewPCG(cfg.Seed, 3))}
	for i := range n.hosts {
		node, err := c.newNode(i)
		if err != nil {
			return nil, err
		}
		if i < cfg.Nodes {
			c.nodes = append(c.nodes, node)
		} else {
			c.spare = node
		}
	}
	if err := c.startRelay(); err != nil {
		return nil, err
	}
	var members []string
	for _, node := range c.nodes {
		members = append(members, node.id+"="+node.advertised)
	}
	c.members = strings.Join(members, ",")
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
	return c, cfg.require(needsStrace, c.checkTracer)
}

// newNode chooses the program, the folder and the addresses of a node.
func (c *cluster) newNode(i int) (*node, error) {
	n := &node{id: fmt.Sprintf("n%d", i+1), index: i, binary: c.cfg.Binary}
	if c.cfg.Previous != "" && i < cmp.Or(c.cfg.PreviousNodes, c.cfg.Nodes) {
		n.binary = c.cfg.Previous
	}
	n.dir = filepath.Join(c.cfg.Dir, n.id)
	for port, address := range map[string]*string{"2181": &n.zookeeper, "9180": &n.admin, "2888": &n.peer, "4222": &n.nats, "4768": &n.http} {
		free, err := c.net.freePort(i)
		if err != nil {
			return nil, err
		}
		if free != "0" {
			port = free
		}
		*address = net.JoinHostPort(c.net.hosts[i], port)
	}
	n.advertised = n.peer
	return n, nil
}

// startRelay puts the relay between the nodes, if a fault needs it.
func (c *cluster) startRelay() (err error) {
	if !slices.ContainsFunc(c.cfg.asked, needsRelay) {
		return nil
	}
	var ports []string
	for _, n := range c.all() {
		ports = append(ports, n.peer)
	}
	if c.relay, err = newRelay(c.net.own, ports, c.opener); err != nil {
		return err
	}
	for _, n := range c.all() {
		n.advertised = c.relay.address(n.index)
	}
	return nil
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
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(n.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own
	args := []string{"serve", "--node.id=" + n.id, "--data.dir=" + n.dir,
		"--listen.zookeeper=" + n.zookeeper, "--listen.admin=" + n.admin, "--listen.peer=" + n.peer,
		"--zookeeper.max_per_address=0", "--session.min_timeout=1s", "--snapshot.entries=500", "--snapshot.interval=2s"}
	args = append(args, membership...)
	if n.binary == c.cfg.Binary { // release 0.1.0 does not know the flag
		args = append(args, "--listen.http="+n.http)
	}
	if n.binary == c.cfg.Binary && slices.ContainsFunc(c.cfg.asked, needsOwnRelease) {
		args = append(args, "--data.scrub="+scrubInterval.String())
	}
	if c.spare != nil {
		args = append(args, "--auth.super="+superHash)
	}
	if c.cfg.NATS {
		args = append(args, "--nats.listen="+n.nats, "--nats.store_dir="+n.store(), "--nats.paths="+eventsPath+","+loadRoot+"/**")
	} else {
		args = append(args, "--nats.enabled=false")
	}
	n.process = c.net.command(n.index, n.binary, args...)
	n.process.Dir = c.cfg.Dir
	n.process.Stdout, n.process.Stderr = log, log
	if err := n.process.Start(); err != nil {
		n.process = nil
		return fmt.Errorf("start %s: %w", n.id, err)
	}
	n.pid.Store(int64(n.process.Process.Pid))
	n.previous.Store(n.binary == c.cfg.Previous)
	return nil
}

// signal tells a running node something.
func (n *node) signal(s os.Signal) error {
	if n.process == nil {
		return fmt.Errorf("%s does not run", n.id)
	}
	return n.process.Process.Signal(s)
}

// kill ends a node as a crash of the process would; end as an operator does. Both wait until it is gone.
func (n *node) kill() error {
	err := n.signal(syscall.SIGKILL)
	_ = n.process.Wait() // says that it was killed
	n.process = nil
	return err
}

func (n *node) end() error {
	err := errors.Join(n.signal(syscall.SIGTERM), n.process.Wait())
	n.process = nil
	if err != nil {
		return fmt.Errorf("stop %s: %w", n.id, err)
	}
	return nil
}

// close kills whatever runs.
func (c *cluster) close() {
	if c.tracer != nil {
		c.tracer.stop()
	}
	for _, n := range c.all() {
		if n.process != nil {
			_ = n.signal(signalContinue) // a process that was stopped dies too
			_ = n.kill()
		}
	}
	if c.relay != nil {
		c.relay.close()
	}
	c.unmountDisks()
}

// patience bounds every wait for the cluster.
const patience = time.Minute

// await waits until every node that runs serves.
func (c *cluster) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, n := range c.nodes {
		for n.process != nil && !n.status().Serving {
			if !pause(ctx, 20*time.Millisecond) {
				return fmt.Errorf("%s does not serve clients: see %s.log", n.id, n.dir)
			}
		}
	}
	return nil
}

// leader is the node that says it leads, or any when none does.
func (c *cluster) leader() *node {
	for _, n := range c.nodes {
		if n.status().leads() {
			return n
		}
	}
	return c.nodes[0]
}

// clients are all addresses for clients, the node's own first.
func (c *cluster) clients(first int) []string {
	list := []string{c.nodes[first%len(c.nodes)].zookeeper}
	for _, n := range c.nodes {
		if n.zookeeper != list[0] {
			list = append(list, n.zookeeper)
		}
	}
	return list
}

// standing is what is looked at of /status.
type standing struct {
	Role    string
	Serving bool
	Term    uint64
	Members []member
}

// member is an entry of the member list in /status.
type member struct {
	ID       string
	Observer bool
}

func (s standing) leads() bool { return s.Role == "leader" && s.Serving }

// status asks a node how it is; one that does not answer is the zero standing.
func (n *node) status() (s standing) {
	answer, err := (&http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + n.admin + "/status")
	if err != nil {
		return standing{}
	}
	defer answer.Body.Close()
	_ = json.NewDecoder(answer.Body).Decode(&s) // what cannot be read is the zero standing
	return s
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

// pause waits; false when ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
