package peer

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Nodes of release 6535163 send and expect these bytes. During a rolling upgrade both releases run in one cluster, so they
// must never change.
func TestGreetingBytes(t *testing.T) {
	for kind, want := range map[byte]string{
		kindRaft:    "\xA1\x01\x02\x03\x04\x05\x06\x07\x08",
		kindForward: "\xA2\x01\x02\x03\x04\x05\x06\x07\x08",
		kindRequest: "\xA3",
	} {
		if got := greeting(kind, 0x0102030405060708); string(got) != want {
			t.Errorf("greeting %q, want %q", got, want)
		}
	}
}

// Something that is no node of this release connects. The port closes the connection at once, or after three seconds when
// nothing arrives, and the log says once what is wrong, although it happens twice.
func TestUnknownConnectionIsRefusedAndLoggedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		sent, logged string
		after        time.Duration
	}{
		"HTTP":                          {"G", "not a Grove node", 0},
		"later kind of connection":      {"\xBF", "one of another version", 0},
		"TLS, and this node has none":   {"\x16", "no tls.peer_certificate", 0},
		"raft of release 0.2.0":         {string(greeting(kindRaft, thisCluster)), "a release before 0.4.0", 0},
		"silence":                       {"", "i/o timeout", greetTimeout},
		"half of a greeting":            {"\xA1\x00\x00", "i/o timeout", greetTimeout},
		"later version of forwarding":   {string(greeting(kindForward, thisCluster)) + "\x09\x00\x00\x00\x00\x00\x00\x00\x01", "version 9", 0},
		"half of a forwarding hello":    {string(greeting(kindForward, thisCluster)) + "\x01", "i/o timeout", greetTimeout},
		"later version of the requests": {"\xA3\x07", "version 7", 0},
		"half of a request":             {"\xA3\x02\x01", "i/o timeout", greetTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				p := n.start(t, "n1", nil, Handlers{})
				for range 2 {
					conn := n.connect(t, "n1")
					mustWrite(t, conn, c.sent)
					wantClosed(t, conn, c.after)
				}
				settle()
				if n.logged("a connection to the peer port was refused") != 1 || n.logged(c.logged) != 1 {
					t.Errorf("log:\n%swant one line with %q", &n.log, c.logged)
				}
				if len(p.conns) != 0 {
					t.Errorf("the port still has %d connections, want none", len(p.conns))
				}
			})
		})
	}
}

// A program that only looks whether the port is open connects and closes. The log does not mention it.
func TestPortScanIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.start(t, "n1", nil, Handlers{})
		if err := n.connect(t, "n1").Close(); err != nil {
			t.Error(err)
		}
		settle()
		if n.log.Len() > 0 {
			t.Errorf("log:\n%swant nothing", &n.log)
		}
	})
}

// A node of cluster 8 connects to a node of cluster 7, for raft and to forward records. It is refused before it can send a
// message. The log names both clusters, once.
func TestNodeOfAnotherClusterIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := n.start(t, "n1", nil, Handlers{Forward: func(*FollowerStream) { t.Error("the forwarding stream has reached its handler") }})
		for _, kind := range []byte{kindRaft, kindForward} {
			conn := n.connect(t, "n1")
			mustWrite(t, conn, string(greeting(kind, 8)))
			wantClosed(t, conn, 0)
		}
		settle()
		select {
		case <-p.raftConns:
			t.Error("raft has got a connection")
		default:
		}
		if n.logged("its_cluster=0000000000000008 this_cluster=0000000000000007") != 1 || strings.Count(n.log.String(), "\n") != 1 {
			t.Errorf("log:\n%swant one line with both clusters", &n.log)
		}
	})
}
