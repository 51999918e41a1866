package cli

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// servePort serves HTTPS at an IP address, with a certificate only for the host n1.example. It returns the address and the
// file of the CA.
func servePort(t *testing.T) (address, caFile string) {
	now := time.Now()
	ca, err := authority.New("ca", now)
	if err != nil {
		t.Fatal(err)
	}
	text, err := ca.Issue("n1", []string{"n1.example"}, now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		t.Fatal(err)
	}
	listener, server := simtest.Listen(t), &http.Server{Handler: http.NotFoundHandler()}
	go func() {
		_ = server.Serve(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{pair}}))
	}() // Close ends it
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String(), tempFile(t, string(ca.CertificatePEM()))
}

func TestABoundPortShowsTheCertificateOfAMember(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx := networktest.Context(t)
		address, ca := servePort(t)
		_, otherCA := servePort(t)
		for _, c := range []struct {
			server, asked, ca, name string
			accepted                bool
		}{
			{server: "n1.example:2281", ca: ca, accepted: true},
			{server: "n2.example:2281,n1.example:2281", ca: ca, accepted: true},
			{server: "n2.example:2281", asked: "n1.example:2281", ca: ca, accepted: true},
			{server: "n2.example:2281", ca: ca},
			{server: "n1.example:2281", ca: otherCA},
			{server: "n1.example:2281", ca: ca, name: "n2.example"},
		} {
			profile := tempFile(t, "server: "+c.server+"\nnats-url: tls://"+address)
			env := loadEnv(t, "--profile", profile, "--tls-ca", c.ca, "--tls-name", c.name)
			env.Conn.asked.Store(c.asked, true)
			response, err := env.Admin.Get(ctx, secureScheme+address, "/status")
			if err == nil {
				response.Body.Close()
			}
			if IsTLSRefusal(err) == c.accepted || c.accepted && err != nil {
				t.Errorf("%+v: the admin port: %v", c, err)
			}
			own, err := env.Conn.Endpoint(ctx, PortNATS)
			foreign, foreignErr := env.Conn.EndpointAt(PortNATS, own.URLs)
			if err != nil || foreignErr != nil {
				t.Fatal(err, foreignErr)
			}
			for config, want := range map[*tls.Config]bool{own.TLS: c.accepted, foreign.TLS: false} {
				conn, err := network.Dial(ctx, address, config)
				if err == nil {
					conn.Close()
				}
				if (err == nil) != want {
					t.Errorf("%+v: NATS: %v", c, err)
				}
			}
		}
	})
}

// The default of --server is on loopback, and one CA often signs many certificates that name loopback.
func TestACertificateForLoopbackCountsOnlyOnThisMachine(t *testing.T) {
	now := time.Now()
	ca, err := authority.New("ca", now)
	if err != nil {
		t.Fatal(err)
	}
	text, err := ca.Issue("shop", []string{"shop.example", "localhost", "127.0.0.1"}, now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		t.Fatal(err)
	}
	for _, server := range []string{DefaultServers, "localhost:2281"} {
		conn := loadEnv(t, "--server", server, "--tls-ca", tempFile(t, string(ca.CertificatePEM()))).Conn
		current, err := conn.tlsSource()
		if err != nil {
			t.Fatal(err)
		}
		for port, accepted := range map[string]bool{"127.0.0.2:9180": true, "203.0.113.7:9180": false} {
			config := conn.acceptMembers(current, []string{port})()
			if err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{pair.Leaf}}); (err == nil) != accepted {
				t.Errorf("--server %s, a port at %s: %v", server, port, err)
			}
		}
	}
}
