package recipes_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk/client"
)

// ensemble is a cluster on virtual time. A member has the same name on both networks.
type ensemble struct {
	*testing.T
	peers, clients *simnet.Network
	host           *simnet.Listener // of all clients, with the name "app"
	names          []string         // of the members, the leader first
	silent         sync.Map         // has the addresses of the silent members
	dials          atomic.Int32     // by clients that have their session
}

func withEnsemble(t *testing.T, size int, story func(*ensemble)) {
	synctest.Test(t, func(t *testing.T) {
		e := &ensemble{T: t, peers: simnet.New(1), clients: simnet.New(2)}
		e.clients.SetLatency(time.Millisecond)
		e.host = e.clients.Listen("app")
		t.Cleanup(func() { e.peers.Wait(); e.clients.Wait() })
		var members []cluster.Member
		for i := range size {
			name := fmt.Sprint("n", i)
			e.names, members = append(e.names, name), append(members, cluster.Member{ID: name, Addr: simnet.Addr(name)})
		}
		var nodes []*core.Node
		for _, name := range e.names {
			nodes = append(nodes, e.start(name, members))
		}
		wait(5 * time.Second)
		for i, node := range nodes {
			if got(node.Status(t.Context()))(t).Role == "leader" {
				e.names[0], e.names[i] = e.names[i], e.names[0]
			}
		}
		defer e.peers.Heal()
		defer e.clients.Heal()
		story(e)
	})
}

func (e *ensemble) start(name string, members []cluster.Member) *core.Node {
	quiet := slog.New(slog.DiscardHandler)
	node := got(core.Open(core.Config{
		ID: name, Dir: e.TempDir(), Members: members, PeerListener: e.peers.Listen(name), SegmentSize: 1 << 20, MinFree: 1, Logger: quiet,
	}))(e.T)
	frontend := zookeeper.New(zookeeper.Config{Listener: memberPort{e.clients.Listen(name), e}, Logger: quiet})
	ctx, stop := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { _ = frontend.Serve(ctx, node) })
	e.Cleanup(func() { stop(); serving.Wait(); must(e.T, node.Close()) })
	return node
}

// open returns a client of all members that is connected to one member.
func (e *ensemble) open(member int, timeout time.Duration) *client.Client {
	var opened, dialing atomic.Bool
	config := client.Config{Timeout: timeout}
	for _, name := range e.names {
		config.Servers = append(config.Servers, simnet.Addr(name))
	}
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dialing.Swap(true) {
			e.Error("concurrent calls of Config.Dial")
		}
		defer dialing.Store(false)
		if opened.Load() {
			e.dials.Add(1)
		} else if address != simnet.Addr(e.names[member]) {
			return nil, net.ErrClosed
		}
		return e.host.DialContext(ctx, network, address)
	}
	defer opened.Store(true)
	return e.dial(config)
}

// openBalanced returns a client with one address, whose connections go to these members in turn.
func (e *ensemble) openBalanced(members ...int) *client.Client {
	turn := -1
	return e.dial(client.Config{Servers: []string{"balancer:1"}, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		turn++
		return e.host.DialContext(ctx, network, simnet.Addr(e.names[members[turn%len(members)]]))
	}})
}

func (e *ensemble) dial(config client.Config) *client.Client {
	c := got(client.Dial(e.Context(), config))(e.T)
	e.Cleanup(func() { _ = c.Close() })
	return c
}

// isolate drops the packets between a member and the other members.
func (e *ensemble) isolate(member int) {
	for _, other := range e.names {
		e.peers.Cut(e.names[member], other)
	}
}

// silence drops all packets of members.
func (e *ensemble) silence(members ...int) {
	for _, member := range members {
		e.isolate(member)
		e.silent.Store(simnet.Addr(e.names[member]), true)
		e.clients.Cut("app", e.names[member])
	}
}

// memberPort hides from clients that a silent member closes their connections. A cut of the network would let that pass.
type memberPort struct {
	net.Listener
	ensemble *ensemble
}

func (p memberPort) Accept() (net.Conn, error) {
	nc, err := p.Listener.Accept()
	return memberConn{nc, p.ensemble}, err
}

type memberConn struct {
	net.Conn
	ensemble *ensemble
}

func (c memberConn) Close() error {
	if _, silent := c.ensemble.silent.Load(c.LocalAddr().String()); silent {
		context.AfterFunc(c.ensemble.Context(), func() { c.Conn.Close() })
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}
