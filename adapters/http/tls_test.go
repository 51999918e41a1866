package http_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// selfSigned is a certificate for a server at 127.0.0.1, or a client, that is its own authority.
func selfSigned(t *testing.T, name string) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, pool
}

// TestClientCertificate: the subject of a verified certificate is an identity of the scheme x509.
func TestClientCertificate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		server, servers := selfSigned(t, "server")
		alice, clients := selfSigned(t, "alice")
		a := serve(t, open(t, core.Config{}), http.Config{
			TLS:     &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &server, nil }, ClientCAs: clients, ClientAuth: tls.VerifyClientCertIfGiven},
			Require: []string{"x509"},
			Subject: func(raw []byte) string {
				if string(raw) != string(alice.Leaf.RawSubject) {
					return "another"
				}
				return "CN=alice"
			},
		})
		a.url = strings.Replace(a.url, "http:", "https:", 1)
		as := func(certificates ...tls.Certificate) *api {
			other := *a
			transport := &nethttp.Transport{TLSClientConfig: &tls.Config{RootCAs: servers, Certificates: certificates}, ForceAttemptHTTP2: true}
			transport.DialContext = simtest.NetworkOf(t).DialContext
			t.Cleanup(transport.CloseIdleConnections)
			other.client = &nethttp.Client{Transport: transport}
			return &other
		}
		if got := as(alice).send("GET", "/v1/whoami", ""); !strings.Contains(got.text, `"x509:CN=alice"`) {
			t.Error(got.text)
		}
		if got := as().fails("GET", "/v1/whoami", "", 401, "AuthRequired"); got != "this server requires a TLS client certificate" {
			t.Error(got)
		}
		s := as(alice).watch("", "")
		s.want("ready", "")
		as(alice).ask("POST", "/v1/node", `{"path":"/over-http-2"}`, nil)
		s.want("change", "created /over-http-2")
	})
}
