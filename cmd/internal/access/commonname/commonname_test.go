package commonname

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/learner"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// selfSigned returns a configuration for both ends that has a self-signed certificate, and trusts only that.
func selfSigned(t *testing.T, commonName string, alternatives ...string) *tls.Config {
	t.Helper()
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: commonName}, DNSNames: alternatives, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

func TestQuorumPort(t *testing.T) {
	for name, test := range map[string]struct {
		host             string
		server           *tls.Config
		accept, stranger bool
		want             string
	}{
		"without the key":        {"localhost", selfSigned(t, "localhost"), false, false, "tls.peer_common_name"},
		"a name":                 {"localhost", selfSigned(t, "localhost"), true, false, ""},
		"an IP address":          {"127.0.0.1", selfSigned(t, "127.0.0.1"), true, false, ""},
		"an alternative name":    {"localhost", selfSigned(t, "zk9", "localhost"), true, false, ""},
		"another host":           {"localhost", selfSigned(t, "zk9"), true, false, "valid for zk9"},
		"other alternative name": {"localhost", selfSigned(t, "localhost", "zk9"), true, false, "valid for zk9"},
		"another authority":      {"localhost", selfSigned(t, "localhost"), true, true, "unknown authority"},
	} {
		l, own := simtest.Listen(t), test.server.Clone()
		go func() { // it ends with the connection or the listener
			if socket, err := l.Accept(); err == nil {
				encrypted := tls.Server(socket, test.server)
				_, _ = encrypted.Read(make([]byte, 99))
				encrypted.Close()
			}
		}()
		if test.stranger {
			own = selfSigned(t, "localhost")
		}
		if test.accept {
			accept(own)
		}
		_, port, _ := net.SplitHostPort(l.Addr().String())
		_, err := (&learner.Ensemble{TLS: own}).Leader(t.Context(), []string{"tls://" + test.host + ":" + port})
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Members that have taken over the certificates of an ensemble form a cluster.
func TestMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		config, ports := selfSigned(t, "127.0.0.1"), []net.Listener{simtest.Listen(t), simtest.Listen(t)}
		accept(config)
		members := []cluster.Member{{ID: "n1", Addr: ports[0].Addr().String()}, {ID: "n2", Addr: ports[1].Addr().String()}}
		var node *core.Node
		for i, m := range members {
			n, err := core.Open(core.Config{
				ID: m.ID, Dir: t.TempDir(), Members: members, PeerListener: ports[i], PeerTLS: config, Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			node = n
		}
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(time.Minute); ; <-tick.C {
			s, err := node.Open(t.Context(), sdk.Login{Timeout: time.Minute})
			if err == nil {
				s.Close()
				return
			}
			if time.Now().After(end) {
				t.Fatal(err)
			}
		}
	})
}

// accept makes a configuration accept common names of the servers to which it connects.
func accept(config *tls.Config) {
	incoming := config.Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return incoming, nil }
	config.InsecureSkipVerify, config.VerifyConnection = true, Verifier(config.RootCAs, VerifyHost)
}
