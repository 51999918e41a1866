//go:build unix

package zookeeper_test

import (
	"bufio"
	"context"
	"encoding/binary"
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
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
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

// streams carries any number of connections over one socket, with one system call for each write. A frame is the number of
// the stream and a length, 4 bytes each, and the data. The first frame of a stream opens it, and an empty one closes it.
// (hashicorp/yamux spins for minutes when a session with 30,000 streams ends.)
type streams struct {
	net.Conn
	accepted chan net.Conn
	ended    chan struct{}

	mu   sync.Mutex // guards all below
	open map[uint32]*stream
	last uint32
}

// newStreams starts a goroutine that ends with the socket.
func newStreams(socket net.Conn) *streams {
	s := &streams{Conn: socket, accepted: make(chan net.Conn, 1<<18), ended: make(chan struct{}), open: map[uint32]*stream{}}
	go func() {
		for in := bufio.NewReader(socket); s.receive(in) == nil; {
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.ended)
		for _, c := range s.open {
			c.change(func() { c.closed = true })
		}
		s.open = nil
	}()
	return s
}

func (s *streams) receive(in io.Reader) error {
	var head [8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err
	}
	id, data := binary.BigEndian.Uint32(head[:]), make([]byte, binary.BigEndian.Uint32(head[4:]))
	_, err := io.ReadFull(in, data)
	s.mu.Lock()
	c, opens := s.open[id], id > s.last
	if opens {
		c = s.add()
	}
	s.mu.Unlock()
	if opens {
		s.accepted <- c
	} else if c != nil {
		c.change(func() { c.unread, c.closed = append(c.unread, data...), c.closed || len(data) == 0 })
	}
	return err
}

// add makes the next stream. The caller holds mu.
func (s *streams) add() *stream {
	s.last++
	c := &stream{Conn: s.Conn, all: s, id: s.last}
	c.changed.L = &c.mu
	s.open[c.id] = c
	return c
}

func (s *streams) Open() (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		return nil, net.ErrClosed
	}
	c := s.add()
	_, err := c.Write(nil)
	return c, err
}

func (s *streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ended:
		return nil, net.ErrClosed
	}
}

func (s *streams) Addr() net.Addr { return s.LocalAddr() }

// stream is one of the connections. It heeds only a deadline that has passed already.
type stream struct {
	net.Conn // the socket
	all      *streams
	id       uint32

	mu           sync.Mutex // guards all below
	changed      sync.Cond
	unread       []byte
	closed, late bool
}

func (c *stream) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	c.changed.Broadcast()
}

func (c *stream) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; len(c.unread) == 0; c.changed.Wait() {
		if c.closed {
			return 0, io.EOF
		}
		if c.late {
			return 0, os.ErrDeadlineExceeded
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *stream) Write(p []byte) (int, error) {
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(p)), uint64(c.id)<<32|uint64(len(p)))
	_, err := c.Conn.Write(append(head, p...))
	return len(p), err
}

func (c *stream) Close() (err error) {
	c.all.mu.Lock()
	delete(c.all.open, c.id)
	c.all.mu.Unlock()
	var was bool
	if c.change(func() { was, c.closed = c.closed, true }); !was {
		_, err = c.Write(nil)
	}
	return err
}

func (c *stream) SetReadDeadline(t time.Time) error {
	c.change(func() { c.late = !t.IsZero() && t.Before(time.Now()) })
	return nil
}
func (c *stream) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *stream) SetWriteDeadline(time.Time) error { return nil }
