package peer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// A node accepts one connection of each kind. The first bytes decide whether raft, the handler of forwarding streams or the
// handler of requests gets the connection, and the receiver reads exactly what follows them.
func TestFirstByteDecidesWhoServesAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := n.start(t, "n1", nil, Handlers{
			Forward: func(s *FollowerStream) {
				if s.From != "n2" || s.Term != 5 {
					t.Errorf("forwarding stream of %q in term %d, want n2 in term 5", s.From, s.Term)
				}
				if err := s.Accept(); err != nil {
					t.Error(err)
				}
			},
			Answer: func(_ context.Context, r Request) Reply { return Reply{Kind: Done, Value: uint64(r.Kind)} },
			Link: func(conn net.Conn) {
				wait(time.Hour) // frontends may say nothing for long
				wantRead(t, conn, "nats")
			},
		})
		streams := &raftStreams{p, "n1.example:2888"}

		toRaft := n.connectAs(t, "n2", "n1", kindRaft)
		conn, err := streams.Accept()
		if err != nil {
			t.Fatal(err)
		}
		wait(time.Hour) // raft may say nothing for long
		mustWrite(t, toRaft, "raft")
		wantRead(t, conn, "raft")

		toForward := n.connect(t, "n1")
		mustWrite(t, toForward, "\xA2\x00\x00\x00\x00\x00\x00\x00\x07"+"\x01\x00\x00\x00\x00\x00\x00\x00\x05\x02n2")
		wantRead(t, toForward, "\x01")
		wantClosed(t, toForward, 0) // the handler has returned

		toAnswer := n.connect(t, "n1")
		mustWrite(t, toAnswer, "\xA3"+"\x02\x05"+strings.Repeat("\x00", 18))
		wantRead(t, toAnswer, "\x01\x00\x00\x00\x00\x00\x00\x00\x05\x00")
		wantClosed(t, toAnswer, 0)

		toFrontends := n.connect(t, "n1")
		mustWrite(t, toFrontends, "\xA5\x00\x00\x00\x00\x00\x00\x00\x07"+"nats")
		wantClosed(t, toFrontends, time.Hour) // the handler has returned

		if got := streams.Addr().String(); got != "n1.example:2888" {
			t.Errorf("raft identifies this node by %s, want the address that the other nodes know", got)
		}
	})
}

// A node without data does not know yet whether it is part of a new cluster. It closes raft's connections, and still answers
// requests, until AllowRaft is called.
func TestRaftIsKeptOutUntilItIsAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p := NewPort(n.Listen("n1"), nil, Handlers{Answer: func(context.Context, Request) Reply { return Reply{Kind: Done} }}, n.logger)
		p.SetCluster(thisCluster)
		p.Start()
		defer p.Close()
		wantClosed(t, n.connectAs(t, "n2", "n1", kindRaft), 0)
		if _, err := p.Ask(t.Context(), simnet.Addr("n1"), Request{Kind: RequestHasData}, QuickReply); err != nil || p.RaftAllowed() {
			t.Errorf("request before AllowRaft: %v, allowed %v, want an answer and false", err, p.RaftAllowed())
		}
		p.AllowRaft()
		n.connectAs(t, "n2", "n1", kindRaft)
		if _, err := (&raftStreams{p, "n1"}).Accept(); err != nil || !p.RaftAllowed() {
			t.Errorf("connection after AllowRaft: %v, allowed %v, want nil and true", err, p.RaftAllowed())
		}
	})
}

// Close ends connections in every state: not greeted yet, waiting for raft, used by raft, by a handler, and dialed by this
// node. It returns when the handlers have returned. The node then dials no more.
func TestCloseEndsEveryConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		served := false
		p := n.start(t, "n1", nil, Handlers{Forward: func(s *FollowerStream) {
			_ = s.Accept()
			_, _, err := s.Next()
			time.Sleep(time.Second) // the handler has something to finish
			served = err != nil
		}})
		streams, other := &raftStreams{p, "n1"}, n.Listen("n2")
		conns := map[string]net.Conn{"silent": n.connect(t, "n1")}
		conns["of raft"] = n.connectAs(t, "n2", "n1", kindRaft)
		ofRaft, err := streams.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conns["waiting for raft"] = n.connectAs(t, "n2", "n1", kindRaft)
		conns["forwarding"] = n.connect(t, "n1")
		mustWrite(t, conns["forwarding"], string(appendHello(greeting(kindForward, thisCluster), "n2", 1)))
		wantRead(t, conns["forwarding"], "\x01")
		go func() {
			if _, err := streams.Dial(raft.ServerAddress(simnet.Addr("n2")), time.Second); err != nil {
				t.Error(err)
			}
		}()
		if conns["dialed"], err = other.Accept(); err != nil {
			t.Fatal(err)
		}
		wantRead(t, conns["dialed"], string(greeting(kindRaft, thisCluster)))
		settle()

		if err := p.Close(); err != nil || !served {
			t.Errorf("closed with %v, the handler has ended: %v, want nil and true", err, served)
		}
		for name, conn := range conns {
			if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("connection %s: %v, want %v", name, err, io.EOF)
			}
		}
		if _, err := ofRaft.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("raft writes to its connection: %v, want %v", err, io.ErrClosedPipe)
		}
		if _, err := streams.Accept(); err != net.ErrClosed {
			t.Errorf("raft accepts: %v, want %v", err, net.ErrClosed)
		}
		if _, err := streams.Dial(raft.ServerAddress(simnet.Addr("n2")), time.Second); !errors.Is(err, context.Canceled) {
			t.Errorf("raft dials: %v, want %v", err, context.Canceled)
		}
		if len(p.conns) != 0 {
			t.Errorf("the port still has %d connections, want none", len(p.conns))
		}
	})
}

// failingListener has too many open files for a while.
type failingListener struct {
	*simnet.Listener
	failures int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, errors.New("too many open files")
	}
	return l.Listener.Accept()
}

// The process has too many open files three times in a row. The port tries again after short pauses, and then accepts.
func TestPortAcceptsAgainAfterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, start := newNetwork(t), time.Now()
		p := NewPort(&failingListener{n.Listen("n1"), 3}, nil, Handlers{}, n.logger)
		p.Start()
		defer p.Close()
		n.connect(t, "n1")
		if took := since(start); took != 150*time.Millisecond {
			t.Errorf("accepted after %v, want three pauses of 50ms", took)
		}
	})
}

// Two nodes whose certificates have the same authority exchange requests over TLS. A node is refused when it has no
// certificate, and is not asked when its certificate has the name of another host.
func TestMutualTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		answered := 0
		handlers := Handlers{Answer: func(context.Context, Request) Reply { answered++; return Reply{Kind: Done, Value: 3} }}
		config := mutualTLS(t, "n1.example", "n2.example")
		n.start(t, "n1.example", config, handlers)
		n.start(t, "elsewhere.example", config, handlers)
		member := n.start(t, "n2.example", config, handlers)
		ask := func(p *Port, name string) (Reply, error) {
			return p.Ask(t.Context(), simnet.Addr(name), Request{Kind: RequestProgress}, QuickReply)
		}

		if reply, err := ask(member, "n1.example"); err != nil || reply.Value != 3 {
			t.Errorf("reply %+v, %v, want the value 3", reply, err)
		}
		withoutCertificate := &tls.Config{RootCAs: config.RootCAs}
		if reply, err := ask(n.start(t, "n3.example", withoutCertificate, handlers), "n1.example"); err == nil {
			t.Errorf("a node without a certificate gets the reply %+v, want an error", reply)
		}
		settle()
		if n.logged("client didn't provide a certificate") != 1 {
			t.Errorf("the log does not say once why the node was refused:\n%s", &n.log)
		}
		if _, err := ask(member, "elsewhere.example"); err == nil || !strings.Contains(err.Error(), "not elsewhere.example") {
			t.Errorf("a node with the certificate of others: %v, want an error with the name", err)
		}
		if answered != 1 {
			t.Errorf("%d requests reached a handler, want 1", answered)
		}
	})
}

// mutualTLS makes the configuration of nodes that share a certificate, which is its own authority.
func mutualTLS(t *testing.T, hosts ...string) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: hosts,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}
