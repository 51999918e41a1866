package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// ensemble is three servers on loopback, each a process of its own. Inside of simulate they run in this process.
type ensemble struct {
	t       testing.TB
	dir     string
	members string
	servers []*serverProcess
	steady  bool // see newSteadyEnsemble
}

// serverProcess is one of them. Its addresses stay the same over restarts.
type serverProcess struct {
	id, zookeeper, admin, peer string
	process                    *testcluster.Process // nil for a simulated server
	kill                       func()               // nil while the server does not run
	network                    *killableNetwork     // nil for a process
	http                       *http.Client
	log                        *logBuffer
	flags                      []string // more flags of "grove serve"
}

// logBuffer keeps what a process prints, for when a test fails.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

// Write implements io.Writer.
func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func newEnsemble(t testing.TB) *ensemble {
	return newEnsembleWith(t, func(string) []string { return nil })
}

// newEnsembleWith starts each server with the flags that a function returns for its ID.
func newEnsembleWith(t testing.TB, flags func(id string) []string) *ensemble {
	return (&ensemble{t: t}).open(flags)
}

// A server uses longer timeouts if steadyVariable is set in its environment.
const steadyVariable = "TEST_STEADY_LEADER"

// newSteadyEnsemble starts servers that keep their leader when a busy machine stalls. Their first election takes seconds.
func newSteadyEnsemble(t testing.TB) *ensemble {
	return (&ensemble{t: t, steady: true}).open(func(string) []string { return nil })
}

func (e *ensemble) open(flags func(id string) []string) *ensemble {
	t := e.t
	e.dir = t.TempDir()
	var members []string
	for i := range 3 {
		s := &serverProcess{id: fmt.Sprintf("n%d", i+1), zookeeper: freeAddress(t), admin: freeAddress(t), peer: freeAddress(t), log: &logBuffer{}}
		s.flags = flags(s.id)
		e.servers = append(e.servers, s)
		members = append(members, s.id+"="+s.peer)
	}
	e.members = strings.Join(members, ",")
	for _, s := range e.servers {
		e.start(s)
	}
	t.Cleanup(e.stop)
	return e
}

// freeAddress returns an address that no other test gets until this one ends.
func freeAddress(t testing.TB) string {
	t.Helper()
	if isSimulated(t) {
		l := simtest.Listen(t)
		defer l.Close()
		return l.Addr().String()
	}
	address, claim, err := testcluster.ReserveLoopback()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = claim.Close() })
	return address
}

func (e *ensemble) start(s *serverProcess) {
	e.t.Helper()
	args := append([]string{"serve", "--nats.enabled=false",
		"--node.id=" + s.id, "--data.dir=" + filepath.Join(e.dir, s.id), "--cluster.members=" + e.members,
		"--listen.zookeeper=" + s.zookeeper, "--listen.admin=" + s.admin, "--listen.peer=" + s.peer}, s.flags...)
	s.http = httpClient(e.t)
	if isSimulated(e.t) {
		s.network = &killableNetwork{Network: simtest.NetworkOf(e.t)}
		s.kill = startOn(s.network, args, s.log)
		return
	}
	cmd := exec.Command("grove", args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = e.dir, s.log, s.log
	if e.steady {
		cmd.Env = append(cmd.Environ(), steadyVariable+"=1")
	}
	process, err := testcluster.StartProcess(cmd)
	if err != nil {
		e.t.Fatal(err)
	}
	s.process, s.kill = process, process.Kill
}

// kill ends a server as a power cut of the process would.
func (e *ensemble) kill(s *serverProcess) {
	s.kill()
	s.process, s.kill = nil, nil
}

func (e *ensemble) stop() {
	for _, s := range e.servers {
		if s.kill != nil {
			e.kill(s)
		}
		if e.t.Failed() {
			e.t.Logf("--- %s\n%s", s.id, s.log.text.String())
		}
	}
}

// status asks a server how it is; one that does not answer is not serving.
func (s *serverProcess) status() (status sdk.Status) {
	answer, err := s.http.Get("http://" + s.admin + "/status")
	if err != nil {
		return sdk.Status{}
	}
	defer answer.Body.Close()
	_ = json.NewDecoder(answer.Body).Decode(&status) // what cannot be read is the zero status
	return status
}

// leader waits until a server leads and all that run serve.
func (e *ensemble) leader() *serverProcess {
	e.t.Helper()
	var leader *serverProcess
	eventually(e.t, "the cluster serves", func() bool {
		leader = nil
		for _, s := range e.servers {
			if s.kill == nil {
				continue
			}
			status := s.status()
			if !status.Serving {
				return false
			}
			if status.Role == sdk.RoleLeader {
				leader = s
			}
		}
		return leader != nil
	})
	return leader
}

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	for pause := 10 * time.Millisecond; !holds(); pause += pause / 8 {
		select {
		case <-ctx.Done():
			t.Fatal("waited in vain until ", what)
		case <-time.After(pause):
		}
	}
}

// connect opens a session of an ordinary ZooKeeper client.
func connect(t *testing.T, servers ...string) *zk.Conn {
	t.Helper()
	loopback := simtest.NetworkOf(t)
	dial := func(network, address string, _ time.Duration) (net.Conn, error) {
		return loopback.DialContext(context.Background(), network, address)
	}
	conn, events, err := zk.Connect(servers, 40*time.Second, zk.WithLogger(silent{}), zk.WithDialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		for range events { // until the client has ended
		}
	})
	deadline := time.After(time.Minute)
	for {
		select {
		case event := <-events:
			if event.State == zk.StateHasSession {
				return conn
			}
		case <-deadline:
			t.Fatal("no session with ", servers)
		}
	}
}

type silent struct{}

func (silent) Printf(string, ...any) {}

// Clients write through every server. The leader is killed, twice, and comes back; nothing that was acknowledged is
// missing on any server afterwards, and each writer's nodes are in its order.
func TestKillingTheLeaderLosesNothing(t *testing.T) {
	t.Parallel()
	e := newEnsemble(t)
	e.leader()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	writers := make([]*writer, 6)
	var running sync.WaitGroup
	for i := range writers {
		w := &writer{conn: connect(t, e.servers[i%3].zookeeper, e.servers[(i+1)%3].zookeeper, e.servers[(i+2)%3].zookeeper), root: fmt.Sprintf("/w%d", i)}
		w.begin(t)
		writers[i] = w
		running.Go(func() { w.run(ctx) })
	}
	for range 2 {
		progress(t, writers)
		leader := e.leader()
		for _, w := range writers {
			w.pace.hurry()
		}
		progress(t, writers[:1])
		e.kill(leader)
		progress(t, writers)
		e.start(leader)
		e.leader()
	}
	progress(t, writers)
	stop()
	running.Wait()
	total := 0
	for _, s := range e.servers {
		reader := connect(t, s.zookeeper)
		eventually(t, s.id+" is up to date", func() bool { _, err := reader.Sync("/"); return err == nil })
		for _, w := range writers {
			total += w.check(t, s.id, reader)
		}
	}
	t.Logf("%d acknowledged writes found on %d servers, none lost", total/len(e.servers), len(e.servers))
}

// pace lets a client write at full speed around a fault, and slowly while the test only waits.
type pace struct{ quickWrites atomic.Int64 }

func (p *pace) hurry() { p.quickWrites.Store(300) }

func (p *pace) wait() {
	if p.quickWrites.Add(-1) < 0 {
		<-time.After(10 * time.Millisecond)
	}
}

// writer creates numbered nodes, one after the other.
type writer struct {
	conn *zk.Conn
	root string
	pace pace

	mu           sync.Mutex // guards acknowledged
	acknowledged []string
}

func (w *writer) begin(t *testing.T) {
	t.Helper()
	eventually(t, w.root+" is created", func() bool {
		_, err := w.conn.Create(w.root, nil, 0, zk.WorldACL(zk.PermAll))
		return err == nil || errors.Is(err, zk.ErrNodeExists)
	})
}

func (w *writer) run(ctx context.Context) {
	for number := 0; ctx.Err() == nil; number++ {
		w.pace.wait()
		name := fmt.Sprintf("%06d", number)
		if _, err := w.conn.Create(w.root+"/"+name, []byte(name), 0, zk.WorldACL(zk.PermAll)); err != nil {
			continue // not acknowledged; it may be there or not
		}
		w.mu.Lock()
		w.acknowledged = append(w.acknowledged, name)
		w.mu.Unlock()
	}
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acknowledged)
}

// progress waits until every writer has had more writes acknowledged.
func progress(t *testing.T, writers []*writer) {
	t.Helper()
	before := make([]int, len(writers))
	for i, w := range writers {
		before[i] = w.count()
	}
	for i, w := range writers {
		eventually(t, w.root+" is written", func() bool { return w.count() >= before[i]+20 })
	}
}

// check finds every acknowledged node on one server, created in the order of their numbers.
func (w *writer) check(t *testing.T, id string, reader *zk.Conn) int {
	t.Helper()
	var last int64
	for _, name := range w.acknowledged {
		var data []byte
		var stat *zk.Stat
		var err error
		eventually(t, id+" answers", func() bool { // an election closes the connection
			data, stat, err = reader.Get(w.root + "/" + name)
			return !errors.Is(err, zk.ErrConnectionClosed) && !errors.Is(err, zk.ErrNoServer)
		})
		switch {
		case errors.Is(err, zk.ErrNoNode):
			t.Errorf("%s: %s/%s was acknowledged and is lost", id, w.root, name)
		case err != nil:
			t.Fatalf("%s: get %s/%s: %v", id, w.root, name, err)
		case string(data) != name || stat.Czxid <= last:
			t.Errorf("%s: %s/%s holds %q, created at zxid %#x after %#x", id, w.root, name, data, stat.Czxid, last)
		default:
			last = stat.Czxid
		}
	}
	return len(w.acknowledged)
}
