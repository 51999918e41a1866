//go:build unix

package zookeeper_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

var crowdSize = flag.Int("crowd", 100_000, "sessions of BenchmarkFailoverOfACrowd")

// Many clients have an ephemeral node and ten watches each, and the leader dies. Only its clients resume their sessions.
// Afterwards every ephemeral node exists, and every client gets an event for one of its watches.
func TestFailoverOfACrowd(t *testing.T) {
	simtest.Run(t, func(t *testing.T) { failOver(t, 300, crowdInMemory) })
}

// BenchmarkFailoverOfACrowd reports the time from the leader's death until the last client has its session and watches
// again. Each server is a process. Few systems allow a process that many sockets, so the connections to a server share one.
func BenchmarkFailoverOfACrowd(b *testing.B) {
	if config := os.Getenv("CROWD_SERVER"); config != "" {
		serveCrowd(b, config)
		return
	}
	for b.Loop() {
		b.ReportMetric(failOver(b, *crowdSize, crowdInProcesses).Seconds(), "s/failover")
	}
}

const crowdTimeout = 30 * time.Second // of a session

// crowd is three servers and their clients.
type crowd struct {
	ctx           context.Context // ends with the first error of a client
	servers       [3]crowdServer
	killed        atomic.Bool
	connected     [3]atomic.Int64 // the clients that have joined at each server
	resumed, told chan struct{}   // one token from each client
}

// crowdServer is one of the servers of a crowd.
type crowdServer struct {
	kill func()
	dial func() (net.Conn, error)
}

// serveCrowd runs a server for crowdInProcesses, which passes it the peer port and the connection of the clients. It ends
// with that connection.
func serveCrowd(t testing.TB, config string) {
	var cfg core.Config
	if err := json.Unmarshal([]byte(config), &cfg); err != nil {
		t.Fatal(err)
	}
	cfg.Logger = slog.Default().With("node", cfg.ID)
	cfg.PeerListener = need(net.FileListener(os.NewFile(3, "peers")))
	streams := newStreams(need(net.FileConn(os.NewFile(4, "clients"))))
	node, _ := open(t, cfg)
	awaitServing(t, node)
	serve(t, node, zookeeper.Config{Listener: streams, MaxPerAddress: -1})
	<-streams.ended
}

func need[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// crowdInMemory starts the servers on a simulated network. A killed server reaches no other one, so it hands nothing over.
func crowdInMemory(t testing.TB) (servers [3]crowdServer) {
	peers := simnet.New(1)
	var members []cluster.Member
	for _, id := range []string{"n1", "n2", "n3"} {
		members = append(members, cluster.Member{ID: id, Addr: simnet.Addr(id)})
	}
	for i, m := range members {
		port := peers.Listen(m.ID)
		node, _ := open(t, core.Config{ID: m.ID, Members: members, PeerListener: port})
		address, stop := serve(t, node, zookeeper.Config{MaxPerAddress: -1})
		servers[i] = crowdServer{
			kill: func() { port.Kill(); stop() },
			dial: func() (net.Conn, error) { return simtest.NetworkOf(t).DialContext(t.Context(), "tcp", address) },
		}
	}
	return servers
}

// crowdInProcesses starts each server as a process.
func crowdInProcesses(t testing.TB) (servers [3]crowdServer) {
	var members []cluster.Member
	var peers []*os.File
	for _, id := range []string{"n1", "n2", "n3"} {
		l := simtest.Listen(t)
		members, peers = append(members, cluster.Member{ID: id, Addr: l.Addr().String()}), append(peers, need(l.(*net.TCPListener).File()))
		l.Close()
	}
	door := simtest.Listen(t)
	defer door.Close()
	for i, m := range members {
		near, far := need(net.Dial("tcp", door.Addr().String())), need(door.Accept())
		cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkFailoverOfACrowd$", "-test.benchtime=1x")
		cmd.Env = append(os.Environ(), "CROWD_SERVER="+string(need(json.Marshal(map[string]any{"ID": m.ID, "Dir": t.TempDir(), "Members": members}))))
		if testing.Verbose() {
			cmd.Stderr = os.Stderr
		}
		cmd.ExtraFiles = []*os.File{peers[i], need(far.(*net.TCPConn).File())}
		if err := errors.Join(cmd.Start(), far.Close(), cmd.ExtraFiles[0].Close(), cmd.ExtraFiles[1].Close()); err != nil {
			t.Fatal(err)
		}
		streams := newStreams(near)
		servers[i] = crowdServer{kill: func() { _ = cmd.Process.Kill() }, dial: streams.Open}
		t.Cleanup(func() { _, _, _ = cmd.Process.Kill(), cmd.Wait(), streams.Close() })
	}
	return servers
}

// leader asks the servers in turn until one leads.
func (c *crowd) leader() int {
	for i := 0; ; i = (i + 1) % 3 {
		stream := need(c.servers[i].dial())
		need(io.WriteString(stream, "srvr"))
		answer, _ := io.ReadAll(stream)
		if stream.Close(); strings.Contains(string(answer), "Mode: leader") {
			return i
		}
	}
}

// await waits for a number of tokens.
func (c *crowd) await(t testing.TB, what string, tokens chan struct{}, count int) {
	for i, limit := 0, time.After(2*crowdTimeout); i < count; i++ {
		select {
		case <-tokens:
		case <-c.ctx.Done():
			t.Fatal(context.Cause(c.ctx))
		case <-limit:
			t.Fatalf("only %d of %d clients %s", i, count, what)
		}
	}
}

func failOver(t testing.TB, size int, start func(testing.TB) [3]crowdServer) time.Duration {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait) // after the servers have closed the connections
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	c := &crowd{ctx: ctx, resumed: make(chan struct{}, size), told: make(chan struct{}, size)}
	c.servers = start(t)
	const together = 100
	joined := make(chan struct{}, size)
	for first := 0; first < size; first += together {
		for i := first; i < min(size, first+together); i++ {
			clients.Go(func() { fail((&crowdClient{crowd: c, number: i}).run(joined)) })
		}
		c.await(t, "have joined", joined, min(together, size-first))
	}
	leader := c.leader()
	began, moving := time.Now(), int(c.connected[leader].Load())
	c.killed.Store(true)
	c.servers[leader].kill()
	c.await(t, "have resumed", c.resumed, moving)
	took := time.Since(began)
	observer := newClient(t, need(c.servers[(leader+1)%3].dial()))
	observer.greet()
	if got := observer.must(sdk.OK, sdk.Op{Kind: sdk.OpGetAllChildrenNumber, Path: "/crowd"}).Result.Count; int(got) != size {
		t.Errorf("%d ephemeral nodes are left of %d", got, size)
	}
	observer.create("/watched-by-all", 0)
	c.await(t, "have got the event", c.told, size)
	if moving == 0 || len(c.resumed) > 0 {
		t.Errorf("%d clients of the leader have lost their connections, and %d others", moving, len(c.resumed))
	}
	return took
}

// crowdClient behaves as ZooKeeper's clients do: it pings, and tries one server after the other.
type crowdClient struct {
	*crowd
	number  int
	session wire.ConnectResponse
	seen    int64
	socket  net.Conn
	frames  *wire.Reader
}

var errExpired = errors.New("a session has expired")

// run ends with the crowd, or with the session.
func (c *crowdClient) run(joined chan struct{}) error {
	watched := []string{"/watched-by-all"}
	for i := range 9 {
		watched = append(watched, fmt.Sprintf("/config/%d", (c.number*9+i)%1000))
	}
	owns, counted := false, false
	for server := c.number; c.ctx.Err() == nil; server += 1 + c.number%2 {
		afterDeath := c.killed.Load()
		err := c.connect(c.servers[server%3])
		if err == nil {
			err = c.do(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{RelativeZxid: c.seen, Exist: watched}})
		}
		if err == nil && !owns {
			err = errors.Join(c.do(sdk.Op{Kind: sdk.OpCreate, Path: "/crowd", ACL: sdk.OpenACL()}),
				c.do(sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/crowd/", c.number), ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral}))
			if owns = err == nil; owns {
				c.connected[server%3].Add(1)
				joined <- struct{}{}
			}
		}
		if err == nil && afterDeath && !counted {
			counted = true
			c.resumed <- struct{}{}
		}
		if err == nil {
			c.idle()
		}
		if c.socket != nil {
			c.socket.Close()
		}
		if errors.Is(err, errExpired) {
			return err
		}
		if err != nil {
			<-time.After(time.Duration(1+c.number%1000) * time.Millisecond) // Java's client waits up to a second
		}
	}
	return nil
}

func (c *crowdClient) connect(server crowdServer) error {
	near, err := server.dial()
	if err != nil {
		return err
	}
	c.socket, c.frames = near, wire.NewReader(near, wire.DefaultFrameLimit)
	_, _ = near.Write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{
		TimeoutMillis: int32(crowdTimeout.Milliseconds()), SessionID: c.session.SessionID, Password: c.session.Password[:], LastZxidSeen: c.seen,
	}))
	frame, err := c.frames.Next()
	if err == nil {
		err = wire.DecodeConnectResponse(frame, &c.session)
	}
	if err == nil && c.session.SessionID == 0 {
		return errExpired
	}
	return err
}

// do sends a request and reads its reply, whatever its code.
func (c *crowdClient) do(op sdk.Op) error {
	_, _ = c.socket.Write(frames(op))
	for {
		if event, err := c.hear(); err != nil || !event {
			return err
		}
	}
}

func (c *crowdClient) hear() (event bool, err error) {
	frame, err := c.frames.Next()
	if err != nil {
		return false, err
	}
	h, _, err := wire.DecodeReplyHeader(frame)
	if h.Xid == wire.XidEvent {
		c.told <- struct{}{}
		return true, err
	}
	c.seen = max(c.seen, h.Zxid)
	return false, err
}

// idle pings until the connection ends.
func (c *crowdClient) idle() {
	socket := c.socket
	ping := time.AfterFunc(crowdTimeout/3, func() { _, _ = socket.Write(frames(sdk.Op{Kind: sdk.OpPing})) })
	defer ping.Stop()
	for _, err := c.hear(); err == nil; _, err = c.hear() {
		ping.Reset(crowdTimeout / 3)
	}
}
