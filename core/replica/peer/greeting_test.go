package peer

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/simnet"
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
		"raft without names":            {string(greeting(kindRaft, thisCluster)), "its release is too old", 0},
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

func memberAt(id, host string) cluster.Member { return cluster.Member{ID: id, Addr: simnet.Addr(host)} }

// startMember starts the port and the transport of a member.
func (n *network) startMember(t *testing.T, id string, handlers Handlers) *Transport {
	t.Helper()
	transport := NewTransport(n.start(t, id, nil, handlers), id, simnet.Addr(id))
	t.Cleanup(func() { _ = transport.Close() })
	return transport
}

// senders open each kind of connection, and send each kind of raft's messages.
var senders = map[string]func(context.Context, *Transport, cluster.Member) error{
	"append": func(_ context.Context, t *Transport, to cluster.Member) error {
		heartbeat, s := t.appendHeader(2), to.Server()
		return t.AppendEntries(s.ID, s.Address, &heartbeat, new(raft.AppendEntriesResponse))
	},
	"pipeline": func(_ context.Context, t *Transport, to cluster.Member) error {
		_, err := t.AppendEntriesPipeline(to.Server().ID, to.Server().Address)
		return err
	},
	"vote": func(_ context.Context, t *Transport, to cluster.Member) error {
		return t.RequestVote(to.Server().ID, to.Server().Address, new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
	},
	"pre-vote": func(_ context.Context, t *Transport, to cluster.Member) error {
		return t.RequestPreVote(to.Server().ID, to.Server().Address, new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse))
	},
	"snapshot of raft": func(_ context.Context, t *Transport, to cluster.Member) error {
		s := to.Server()
		return t.InstallSnapshot(s.ID, s.Address, new(raft.InstallSnapshotRequest), new(raft.InstallSnapshotResponse), strings.NewReader(""))
	},
	"transfer": func(_ context.Context, t *Transport, to cluster.Member) error {
		return t.TimeoutNow(to.Server().ID, to.Server().Address, new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
	},
	"election": func(_ context.Context, t *Transport, to cluster.Member) error { return t.ElectNow(2, to.Server()) },
	"committed entries": func(_ context.Context, t *Transport, to cluster.Member) error {
		_, err := t.SendCommitted(2, to.Server(), 1, nil)
		return err
	},
	"append stream": func(ctx context.Context, t *Transport, to cluster.Member) error {
		_, err := t.port.dial(ctx, kindAppends, to, greetTimeout)
		return err
	},
	"forwarding stream": func(ctx context.Context, t *Transport, to cluster.Member) error {
		f := t.port.ForwardTo("n1", to, 2, time.Hour, func() {})
		defer f.Close(io.EOF)
		_, err := f.tryConnect(ctx)
		return err
	},
	"request": func(ctx context.Context, t *Transport, to cluster.Member) error {
		_, err := t.port.AskMember(ctx, to, Request{Kind: RequestStops}, QuickReply)
		return err
	},
	"snapshot copy": func(ctx context.Context, t *Transport, to cluster.Member) error {
		_, _, err := t.port.SnapshotOf(ctx, to)
		return err
	},
	"clients": func(ctx context.Context, t *Transport, to cluster.Member) error {
		_, err := t.port.Call(ctx, to, question.Clients, nil)
		return err
	},
	"link": func(ctx context.Context, t *Transport, to cluster.Member) error {
		_, err := t.port.LinkTo(ctx, to)
		return err
	},
}

// The address of n3 leads to n2, or to the sender itself. No connection for n3 reaches raft or a handler there. Each end
// logs the cause once.
func TestConnectionForAnotherMemberIsRefused(t *testing.T) {
	for name, send := range senders {
		for _, reached := range []string{"n2", "n1"} {
			t.Run(name+" reaches "+reached, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNetwork(t)
					served := func() { t.Error("a handler has got the connection") }
					handlers := Handlers{
						Forward: func(*FollowerStream) { served() }, Snapshot: func(*SnapshotRequest) { served() }, Link: func(net.Conn) { served() },
						Answer: func(context.Context, Request) Reply { served(); return Reply{Kind: Done} },
						Calls:  question.Handlers{question.Clients: func(context.Context, []byte) ([]byte, error) { served(); return nil, nil }},
					}
					n1, n2 := n.startMember(t, "n1", handlers), n.startMember(t, "n2", handlers)
					want := fmt.Sprintf("the address %s:2888 leads to %[1]s, and not to n3", reached)
					for range 2 {
						if err := send(t.Context(), n1, memberAt("n3", reached)); err == nil || err.Error() != want {
							t.Errorf("error %v, want %q", err, want)
						}
					}
					settle()
					if len(n1.Consumer())+len(n2.Consumer()) > 0 {
						t.Error("raft has got a message")
					}
					if n.logged("meant_for=n3 sender=n1") != 1 || n.logged("member=n3 address="+reached+":2888 reached="+reached) != 1 || n.logged("") != 2 {
						t.Errorf("log:\n%swant one line of each end", &n.log)
					}
				})
			})
		}
	}
}

// n1 has a connection to n2 in raft's pool. A message for n3 at the same address does not use it.
func TestPooledConnectionServesOneMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		newServer(t, "n2", members("n1", "n2", "n3")).start(t, n, nil)
		n1 := n.startMember(t, "n1", Handlers{})
		if err := senders["append"](t.Context(), n1, memberAt("n2", "n2")); err != nil {
			t.Fatal(err)
		}
		if err := senders["append"](t.Context(), n1, memberAt("n3", "n2")); err == nil {
			t.Error("n2 has answered a message for n3")
		}
	})
}

// Members of this release send and expect these bytes, so they must never change.
func TestBytesOfANamedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startMember(t, "n2", Handlers{Link: func(conn net.Conn) { _, _ = conn.Write([]byte("list")) }})
		conn := n.connect(t, "n2")
		mustWrite(t, conn, "\xA3\x02\x0A"+"\x00\x00\x00\x00\x00\x00\x00\x07"+"named\x00\x00\xA5"+"\x02n2"+"\x02n1")
		wantRead(t, conn, "\x01named\x00\x00\x00"+"\x01"+greetingText+"list")
	})
}

// A named connection is refused when it comes from another cluster, and when it is of a kind of a later release.
func TestNamedConnectionOfAnotherClusterOrKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n1 := n.startMember(t, "n1", Handlers{})
		n.startMember(t, "n2", Handlers{})
		if _, err := n1.port.dial(t.Context(), 0xB0, memberAt("n2", "n2"), greetTimeout); err == nil || !strings.Contains(err.Error(), "does not know the kind") {
			t.Errorf("a later kind: %v, want a refusal", err)
		}
		stranger := NewPort(n.Listen("x1"), nil, Handlers{}, n.logger)
		stranger.SetCluster(8)
		defer stranger.Close()
		if _, err := stranger.LinkTo(t.Context(), memberAt("n3", "n2")); err == nil || !strings.Contains(err.Error(), "this is cluster 0000000000000007") {
			t.Errorf("another cluster: %v, want a refusal with the id of the cluster", err)
		}
	})
}

// listed is a directory whose members may have several addresses.
type listed []cluster.Member

func (l listed) Members() []cluster.Member { return append(listed(nil), l...) }

func (l listed) Addresses(m cluster.Member) (addrs []string) {
	for _, known := range l {
		if known.ID == m.ID {
			addrs = append(addrs, known.Addr)
		}
	}
	return addrs
}

// A sender gives up while the reply to its greeting is on its way, and the kernel resets the connection. That is no warning.
func TestSenderThatGivesUpIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := n.start(t, "n1", nil, Handlers{})
		p.warnUnknown(n.connect(t, "n1"), &net.OpError{Op: "read", Err: syscall.ECONNRESET})
		if n.logged("") != 0 {
			t.Errorf("log:\n%swant nothing", &n.log)
		}
	})
}

// n2 has several addresses. The port finds it whatever is at the others, and waits only briefly for a silent one.
func TestMemberIsFoundAtAnyOfItsAddresses(t *testing.T) {
	for hosts, after := range map[string]time.Duration{
		"n2 silent": 0, "nothing n2": 0, "n3 n2": 0, "silent n2": nextAddressAfter, "silent n3 n2": nextAddressAfter,
	} {
		t.Run(hosts, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, start := newNetwork(t), time.Now()
				n.Listen("silent")
				n1 := n.startMember(t, "n1", Handlers{})
				for _, id := range []string{"n2", "n3"} {
					name := func(context.Context, []byte) ([]byte, error) { return []byte(id), nil }
					n.startMember(t, id, Handlers{Calls: question.Handlers{question.Clients: name}})
				}
				var addresses listed
				for host := range strings.FieldsSeq(hosts) {
					addresses = append(addresses, memberAt("n2", host))
				}
				n1.port.SetDirectory(addresses)
				if got, err := n1.port.Call(t.Context(), addresses[0], question.Clients, nil); string(got) != "n2" || since(start) != after {
					t.Errorf("%q, %v after %v, want the answer of n2 after %v", got, err, since(start), after)
				}
			})
		})
	}
}

// A founder that does not know the id of its cluster yet is no stranger. A founder with another member list is one.
func TestProvisionalClusterIDCausesNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startMember(t, "n2", Handlers{Answer: func(context.Context, Request) Reply { return Reply{Kind: Refused} }})
		founder := NewPort(n.Listen("n1"), nil, Handlers{}, n.logger)
		defer founder.Close()
		for want, id := range []cluster.ID{1<<40 | thisCluster, thisCluster + 2} {
			_, err := founder.AskAt(t.Context(), memberAt("n2", "n2"), Request{Kind: RequestState, Cluster: id}, QuickReply)
			if got := n.logged("another cluster"); err != nil || got != want {
				t.Errorf("cluster %v: %d warnings, want %d: %v", id, got, want, err)
			}
		}
	})
}

// A node without data expects another cluster than the leader's, refuses the leader, and then learns that it is a member.
func TestOwnLeaderIsNoStrangerInHindsight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := NewPort(n.Listen("n2"), nil, Handlers{}, n.logger)
		defer p.Close()
		p.SetCluster(1 << 40)
		p.Start()
		NewTransport(p, "n2", simnet.Addr("n2")).Close()
		n.greet(t, "n1", "n2", kindRaft)
		if id, _ := p.LastStranger(); id != "n1" {
			t.Fatalf("the stranger is %q", id)
		}
		p.SetCluster(thisCluster)
		if id, _ := p.LastStranger(); id != "" {
			t.Errorf("%s is still a stranger", id)
		}
	})
}
