package peer

import (
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// TestMain fails when a goroutine still runs after the tests.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// thisCluster is the cluster of the ports that a test starts.
const thisCluster = 7

// network is a network in memory with the log of all its nodes. The tests run in the virtual time of testing/synctest.
type network struct {
	*simnet.Network
	log    bytes.Buffer
	logger *raftlog.Logger
}

func newNetwork(t *testing.T) *network {
	n := &network{Network: simnet.New(1)}
	n.logger = raftlog.New(slog.New(slog.NewTextHandler(&n.log, nil)))
	t.Cleanup(n.Wait)
	return n
}

// logged says how many lines of the log contain a text.
func (n *network) logged(text string) (lines int) {
	for line := range strings.Lines(n.log.String()) {
		if strings.Contains(line, text) {
			lines++
		}
	}
	return lines
}

// connect opens a connection to a node, on which the test plays another one.
func (n *network) connect(t *testing.T, to string) net.Conn {
	t.Helper()
	conn, err := n.Listen("test").DialContext(t.Context(), "tcp", simnet.Addr(to))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// greet opens a connection on which the test plays a member, and returns the reply to its greeting.
func (n *network) greet(t *testing.T, from, to string, kind byte) (net.Conn, Reply) {
	t.Helper()
	conn := n.connect(t, to)
	names := Request{Kind: RequestHasData, Cluster: thisCluster, After: namingMark | uint64(kind), Member: cluster.Member{ID: to, Addr: from}}
	mustWrite(t, conn, string(appendRequest(greeting(kindRequest, 0), names)))
	reply, err := readReply(conn)
	if err != nil {
		t.Fatal(err)
	}
	return conn, reply
}

// connectAs is greet for a greeting that the node must accept.
func (n *network) connectAs(t *testing.T, from, to string, kind byte) net.Conn {
	t.Helper()
	conn, reply := n.greet(t, from, to, kind)
	if reply.Kind != Done {
		t.Fatalf("%s refuses the greeting: %s", to, reply.Text)
	}
	return conn
}

// start starts the port of a node that takes part in raft. The end of the test closes it.
func (n *network) start(t *testing.T, name string, config *tls.Config, handlers Handlers) *Port {
	t.Helper()
	p := NewPort(n.Listen(name), config, handlers, n.logger)
	p.SetCluster(thisCluster)
	p.AllowRaft()
	p.Start()
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// mustWrite writes to a node.
func mustWrite(t *testing.T, conn net.Conn, data string) {
	t.Helper()
	if _, err := io.WriteString(conn, data); err != nil {
		t.Fatalf("write %q: %v", data, err)
	}
}

// wantRead checks that the next bytes of a connection are these.
func wantRead(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("read %q, %v, want %q", got[:n], err, want)
	}
}

// wantClosed checks that the other end closes a connection, without another byte, after a time.
func wantClosed(t *testing.T, conn net.Conn, after time.Duration) {
	t.Helper()
	start := time.Now()
	if n, err := conn.Read(make([]byte, 1)); err != io.EOF || since(start) != after {
		t.Errorf("read %d bytes, %v after %v, want %v after %v", n, err, since(start), io.EOF, after)
	}
}

// since is the time since start without the milliseconds that the network needs.
func since(start time.Time) time.Duration { return time.Since(start).Truncate(10 * time.Millisecond) }

// settle waits until everything that is on its way has arrived.
func settle() { wait(10 * time.Millisecond) }

// wait lets virtual time pass, and then everything happen that does not take time.
func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// server is a raft server that exchanges its messages through a Transport, and applies texts. It runs in the virtual time of
// testing/synctest. Its store and snapshots survive a restart.
type server struct {
	id           string
	network      *network
	store        *store
	snapshots    *raft.InmemSnapshotStore
	port         *Port
	transport    *Transport
	raft         *raft.Raft
	snapshotTime time.Duration  // to write a snapshot
	leads        chan bool      // from raft: this server leads, or does not any more
	following    sync.WaitGroup // the goroutine that reads leads

	mu       sync.Mutex // guards all below
	applied  []string
	restored int // snapshots
}

var (
	_ raft.FSM               = (*server)(nil)
	_ raft.FSMSnapshot       = snapshot{}
	_ raft.MonotonicLogStore = (*store)(nil)
)

// store is a log in memory. Like raft-wal it takes no entries behind a gap, and a write takes time.
type store struct {
	*raft.InmemStore
	writeTime    time.Duration
	disks        chan struct{} // stores that share it can write as many at a time as its capacity; nil: no limit
	writes       atomic.Int64
	beforeAppend func([]*raft.Log)
	beforeRead   atomic.Pointer[func(index uint64)] // nil: nothing
}

func (s *store) GetLog(index uint64, entry *raft.Log) error {
	if before := s.beforeRead.Load(); before != nil {
		(*before)(index)
	}
	return s.InmemStore.GetLog(index, entry)
}

func (s *store) IsMonotonic() bool { return true }

func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *store) StoreLogs(entries []*raft.Log) error {
	s.beforeAppend(entries)
	if s.disks != nil {
		s.disks <- struct{}{}
		defer func() { <-s.disks }()
	}
	s.writes.Add(1)
	time.Sleep(s.writeTime)
	return s.InmemStore.StoreLogs(entries)
}

// members are voters with these ids. A minus before the id makes an observer.
func members(ids ...string) (c raft.Configuration) {
	for _, id := range ids {
		id, observer := strings.CutPrefix(id, "-")
		server := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(simnet.Addr(id))}
		if observer {
			server.Suffrage = raft.Nonvoter
		}
		c.Servers = append(c.Servers, server)
	}
	return c
}

// newServer makes a server whose log has member lists, each an entry of term 1. The test starts it.
func newServer(t *testing.T, id string, lists ...raft.Configuration) *server {
	t.Helper()
	s := &server{id: id, store: &store{InmemStore: raft.NewInmemStore()}, snapshots: raft.NewInmemSnapshotStore()}
	for i, list := range lists {
		entry := &raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(list)}
		if err := s.store.InmemStore.StoreLog(entry); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.store.SetUint64([]byte("CurrentTerm"), 1); err != nil {
		t.Fatal(err)
	}
	return s
}

// start starts the server. tune may change raft's settings and the transport.
func (s *server) start(t *testing.T, n *network, tune func(*raft.Config, *Transport)) {
	t.Helper()
	s.network = n
	s.port = NewPort(n.Listen(s.id), nil, Handlers{}, n.logger)
	s.port.SetCluster(thisCluster)
	s.port.AllowRaft()
	s.port.Start()
	s.transport = NewTransport(s.port, s.id, simnet.Addr(s.id))
	s.store.beforeAppend = s.transport.BeforeAppend
	s.leads, s.applied = make(chan bool, 10), nil
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.NotifyCh = raft.ServerID(s.id), n.logger.Named("raft"), s.leads
	if tune != nil {
		tune(conf, s.transport)
	}
	var err error
	if s.raft, err = raft.NewRaft(conf, s, s.store, s.store, s.snapshots, s.transport); err != nil {
		t.Fatal(err)
	}
	s.transport.Attach(s.raft, s.store)
	s.following.Go(func() {
		for leads := range s.leads {
			if leads {
				s.transport.Lead(s.raft.CurrentTerm(), s.raft.GetConfiguration().Configuration().Servers)
			} else {
				s.transport.StopLeading()
			}
		}
	})
	t.Cleanup(func() { s.stop(t) })
}

// stop ends the server like a process that is killed: it hands nothing over. A second call does nothing.
func (s *server) stop(t *testing.T) {
	t.Helper()
	if s.raft == nil {
		return
	}
	ended := s.raft.Shutdown()
	_ = s.transport.Close()
	if err := s.port.Close(); err != nil {
		t.Error(err)
	}
	if err := ended.Error(); err != nil {
		t.Error(err)
	}
	s.transport.CloseStreams()
	close(s.leads)
	s.following.Wait()
	s.transport.StopLeading()
	s.transport.Wait()
	s.raft = nil
}

// apply proposes a text on the leader and waits until it is applied there.
func (s *server) apply(t *testing.T, text string) {
	t.Helper()
	if err := s.raft.Apply([]byte(text), 0).Error(); err != nil {
		t.Fatalf("apply %q: %v", text, err)
	}
}

// texts are those that the server has applied since it was started, or restored.
func (s *server) texts() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.applied)
}

func (s *server) lastIndex() uint64 {
	last, _ := s.store.LastIndex() // has no error
	return last
}

// electionTime is enough for several elections with the timeouts of raft.DefaultConfig.
const electionTime = 30 * time.Second

// leaderOf waits until all servers follow one of them.
func leaderOf(t *testing.T, servers ...*server) (leader *server, followers []*server) {
	t.Helper()
	for start := time.Now(); time.Since(start) < electionTime; wait(10 * time.Millisecond) {
		leader, followers = nil, nil
		for _, s := range servers {
			if s.raft.State() == raft.Leader {
				leader = s
			} else {
				followers = append(followers, s)
			}
		}
		if leader != nil && !slices.ContainsFunc(followers, func(s *server) bool {
			_, id := s.raft.LeaderWithID()
			return string(id) != leader.id
		}) && len(followers) == len(servers)-1 {
			return leader, followers
		}
	}
	t.Fatalf("no leader after %v", electionTime)
	return nil, nil
}

// Apply implements raft.FSM.
func (s *server) Apply(entry *raft.Log) any {
	s.transport.AnnounceCommit(entry.Term, entry.Index, "")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = append(s.applied, string(entry.Data))
	return nil
}

// Snapshot implements raft.FSM.
func (s *server) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{s.texts(), s.snapshotTime}, nil
}

// Restore implements raft.FSM.
func (s *server) Restore(snapshot io.ReadCloser) error {
	data, err := io.ReadAll(snapshot)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied, s.restored = strings.Fields(string(data)), s.restored+1
	return err
}

type snapshot struct {
	texts     []string
	writeTime time.Duration
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	time.Sleep(s.writeTime)
	_, err := io.WriteString(sink, strings.Join(s.texts, " "))
	return err
}

func (snapshot) Release() {}
