package peer

import (
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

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
