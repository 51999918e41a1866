package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
)

func TestMain(m *testing.M) {
	disktest.UseMemory()
	m.Run()
}

// patience bounds every wait of these tests; none is meant to last.
const patience = time.Minute

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// openNode opens a node, closed at the end of the test, and waits until it serves.
func openNode(t *testing.T, cfg Config) *Node {
	t.Helper()
	n := openQuiet(t, cfg)
	awaitServing(t, n)
	return n
}

func openQuiet(t *testing.T, cfg Config) *Node {
	t.Helper()
	if cfg.Dir == "" {
		cfg.Dir, cfg.Disk = t.TempDir(), disktest.New()
	}
	if cfg.PeerListener == nil {
		cfg.PeerListener = listen(t)
	}
	cfg.MaxTimeout, cfg.SegmentSize = cmp.Or(cfg.MaxTimeout, time.Hour), cmp.Or(cfg.SegmentSize, 1<<20)
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%+v", n.log.Status())
		}
		_ = n.Close()
	})
	return n
}

// await asks again and again whether something has come about.
func await(t *testing.T, what string, come func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for ctx := within(t); !come(); {
		select {
		case <-ctx.Done():
			t.Fatal("waited in vain until ", what)
		case <-tick.C:
		}
	}
}

func awaitServing(t *testing.T, n *Node) {
	t.Helper()
	await(t, n.cfg.ID+" serves", func() bool { return n.leadership.NotServing() == nil })
}

// awaitNewCluster waits until all nodes of a new cluster serve.
func awaitNewCluster(t *testing.T, nodes []*Node) {
	t.Helper()
	for _, n := range nodes {
		awaitServing(t, n)
	}
}

// client is a session that asks one thing at a time.
type client struct {
	t *testing.T
	sdk.Session
	events []sdk.Event
}

func openClient(t *testing.T, host sdk.Host, login sdk.Login) *client {
	t.Helper()
	if login.Timeout == 0 {
		login.Timeout = time.Hour // it sends no pings
	}
	s, err := host.Open(within(t), login)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return &client{t: t, Session: s}
}

// ask submits one operation and waits for its reply; events on the way are kept.
func (c *client) ask(op sdk.Op) sdk.Message {
	c.t.Helper()
	m, err := c.try(op)
	if err != nil {
		c.t.Fatalf("%v %s: %v", op.Kind, op.Path, err)
	}
	return m
}

func (c *client) try(op sdk.Op) (sdk.Message, error) {
	ctx := within(c.t)
	if err := c.Submit(ctx, 1, &op); err != nil {
		return sdk.Message{}, err
	}
	for dst := make([]sdk.Message, 1); ; {
		if _, err := c.Next(ctx, dst); err != nil {
			return sdk.Message{}, err
		}
		if dst[0].Event == nil {
			return dst[0], nil
		}
		c.events = append(c.events, *dst[0].Event)
	}
}

func (c *client) must(op sdk.Op) sdk.Message {
	c.t.Helper()
	m := c.ask(op)
	if m.Code != sdk.OK {
		c.t.Fatalf("%v %s: %v", op.Kind, op.Path, m.Code)
	}
	return m
}

func create(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}
}

func get(path string) sdk.Op { return sdk.Op{Kind: sdk.OpGetData, Path: path} }

func set(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}
}

var (
	networks sync.Map     // maps each test that is inside of simulate to its *simnet.Network
	hosts    atomic.Int64 // counts the hosts of all networks
)

// simulate runs a test on virtual time, with a simulated network between its nodes.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, simnet.New(1))
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// listen returns the peer port of a new host.
func listen(t *testing.T) net.Listener {
	t.Helper()
	return listenAt(t, simnet.Addr(fmt.Sprint("peer", hosts.Add(1))))
}

// listenAt returns the peer port of a host that starts again.
func listenAt(t *testing.T, address string) net.Listener {
	t.Helper()
	network, ok := networks.Load(t)
	if !ok {
		t.Fatal("the test does not run inside of simulate")
	}
	host, _, _ := net.SplitHostPort(address)
	return network.(*simnet.Network).Listen(host)
}

// cluster is three nodes in this process, on a simulated network.
type testCluster struct {
	t     *testing.T
	list  []cluster.Member
	dirs  []string
	nodes []*Node
}

func openCluster(t *testing.T, engine sdk.Engine) *testCluster {
	t.Helper()
	return openClusterWith(t, Config{Engine: engine})
}

func openClusterWith(t *testing.T, cfg Config) *testCluster {
	t.Helper()
	listeners, list := members(t, "n1", "n2", "n3")
	c := &testCluster{t: t, list: list}
	for i, m := range list {
		c.dirs = append(c.dirs, t.TempDir())
		cfg.ID, cfg.Dir, cfg.Members, cfg.PeerListener, cfg.Super = m.ID, c.dirs[i], list, listeners[i], []sdk.Identity{boss}
		c.nodes = append(c.nodes, openQuiet(t, cfg))
	}
	awaitNewCluster(t, c.nodes)
	return c
}

// leader is the node that leads, followers are the others that are open.
func (c *testCluster) leader() (leader int, followers []int) {
	c.t.Helper()
	await(c.t, "somebody leads", func() bool {
		leader, followers = -1, nil
		for i, n := range c.nodes {
			switch {
			case n == nil:
			case n.leadership.ownTerm.Load() != 0 && n.leadership.NotServing() == nil:
				leader = i
			case n.leadership.NotServing() == nil:
				followers = append(followers, i)
			}
		}
		return leader >= 0 && len(followers) > 0
	})
	return leader, followers
}

func (c *testCluster) stop(i int) {
	c.t.Helper()
	if err := c.nodes[i].Close(); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[i] = nil
}

func (c *testCluster) restart(i int) {
	c.t.Helper()
	l := listenAt(c.t, c.list[i].Addr)
	c.nodes[i] = openNode(c.t, Config{ID: c.list[i].ID, Dir: c.dirs[i], Members: c.list, PeerListener: l, Super: []sdk.Identity{boss}})
}

// agree waits until the whole states of all open nodes are equal, byte for byte. raft's applied index is of no use
// here: it counts what was handed to the node. Nodes that differ at the same entry never become equal.
func (c *testCluster) agree() {
	c.t.Helper()
	open := slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return n == nil })
	for _, n := range open[1:] {
		await(c.t, n.cfg.ID+" and "+open[0].cfg.ID+" are equal", func() bool {
			return bytes.Equal(capture(c.t, n), capture(c.t, open[0]))
		})
	}
}

// write creates numbered nodes below root, resuming or renewing its session whenever it ends, and gives the numbers
// that were acknowledged.
func write(ctx context.Context, t *testing.T, node *Node, root string, progress chan<- struct{}) (acknowledged []int) {
	var session sdk.Session
	dst := make([]sdk.Message, 1)
	for number := 0; ctx.Err() == nil; number++ {
		if session == nil {
			var err error
			if session, err = node.Open(ctx, sdk.Login{}); err != nil {
				number--
				continue
			}
		}
		op := create(fmt.Sprintf("%s/%06d", root, number), "x")
		err := session.Submit(ctx, 1, &op)
		if err == nil {
			_, err = session.Next(ctx, dst)
		}
		if err != nil {
			if ctx.Err() == nil && !errors.Is(err, sdk.ErrSessionClosed) {
				t.Errorf("write %d: %v", number, err)
			}
			_ = session.Close()
			session = nil
			continue
		}
		if dst[0].Code == sdk.OK {
			acknowledged = append(acknowledged, number)
		}
		select {
		case progress <- struct{}{}:
		default:
		}
	}
	return acknowledged
}
