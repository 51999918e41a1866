package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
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
