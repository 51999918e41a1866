package http_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// TestPasswordOpens: whoami lists nodes only for the right password, also where every client can read them.
func TestPasswordOpens(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for path, perms := range map[string][2]string{"/own": {"cdrwa", ""}, "/reads": {"r", ""}, "/shown": {"cdrwa", "r"}, "/open": {"cdrwa", "ra"}} {
			a.as("ann", "right").ask("POST", "/v1/node", fmt.Sprintf(
				`{"path":%q,"acl":[{"perms":%q,"scheme":"auth","id":""},{"perms":%q,"scheme":"world","id":"anyone"}]}`, path, perms[0], perms[1]), nil)
		}
		a.as("ann", "right").ask("POST", "/v1/node", `{"path":"/own/deep",`+ownACL+`}`, nil)
		for _, test := range [][3]string{
			{"right", "/", "/own /reads /shown"}, {"right", "/own/deep/none", "/own /own/deep /reads /shown"}, {"wrong", "/own/deep", ""},
		} {
			var me struct {
				Tried int
				Opens []string
			}
			if a.as("ann", test[0]).ask("GET", "/v1/whoami?path="+test[1], "", &me); strings.Join(me.Opens, " ") != test[2] || me.Tried < 5 {
				t.Errorf("%v: %+v", test, me)
			}
		}
	})
}

func TestWrongPassword(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{WrongPassword: func(_, _, password string) bool { return password != "right" }})
		for caller, want := range map[*api]bool{a: false, a.as("ann", "right"): false, a.as("ann", "wrong"): true} {
			var me struct {
				Wrong bool `json:"wrong_password"`
			}
			if caller.ask("GET", "/v1/whoami?path=/", "", &me); me.Wrong != want {
				t.Errorf("password %q: %+v", caller.password, me)
			}
		}
	})
}

// Anybody may have added a user of etcd's keys, so it logs in only where strangers are served too.
func TestUserOfKeysIsNoRequiredLogin(t *testing.T) {
	for _, test := range []struct {
		coreRequires bool
		require      []string
		status       int
	}{{false, nil, 200}, {false, []string{"sasl"}, 401}, {true, []string{"digest"}, 401}} {
		simtest.Run(t, func(t *testing.T) {
			node := open(t, core.Config{LoginRequired: test.coreRequires})
			password, _ := access.HashPassword("app", "secret", false)
			by := sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend("/etcd")}}
			if _, err := node.Access(t.Context(), by, access.Request{Do: access.AddAccount, Keys: "/etcd", Name: "etcd/app", Password: password}); err != nil {
				t.Fatal(err)
			}
			app := serve(t, node, http.Config{Require: test.require}).as("etcd/app", "secret")
			if got := app.send("GET", "/v1/node?path=/", ""); got.status != test.status {
				t.Errorf("%+v: %+v", test, got)
			}
		})
	}
}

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
