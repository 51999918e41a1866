package credentials

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func read(cfg config.Config) *Set { return must(Read(&cfg, slog.New(slog.DiscardHandler))) }

func TestPasswords(t *testing.T) {
	s := NewStore(read(config.Config{
		Super: []sdk.Identity{digest.Identity([]byte("admin:old")), digest.Identity([]byte("admin:new"))},
		SASL:  config.SASL{Users: []sasl.User{{Name: "bob", Password: "right"}, {Name: "admin", Password: "sasl"}}},
	}))
	for _, test := range []struct {
		user, password                  string
		wrongDigest, wrongBasic, isSASL bool
	}{
		{"admin", "old", false, false, false}, {"admin", "new", false, false, false}, {"admin", "guess", true, true, false},
		{"admin", "sasl", true, false, true}, {"adm", "guess", false, false, false},
		{"bob", "right", false, false, true}, {"bob", "", false, true, false}, {"ann", "right", false, false, false},
	} {
		if s.WrongPassword(sdk.MechanismDigest, test.user, test.password) != test.wrongDigest ||
			s.WrongPassword(sdk.MechanismBasic, test.user, test.password) != test.wrongBasic ||
			(s.SASLIdentity(test.user, test.password) != nil) != test.isSASL {
			t.Errorf("%+v", test)
		}
	}
}

// selfSigned writes a file with a certificate and its key.
func selfSigned(t *testing.T, commonName string, hosts ...string) (file string) {
	key := ed25519.NewKeyFromSeed([]byte(rand.Text() + "......"))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: commonName}, DNSNames: hosts, NotAfter: time.Now().Add(time.Hour)}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
	file = filepath.Join(t.TempDir(), "member.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// handshake connects one member to another, which it knows as host.
func handshake(from, to *tls.Config, host string) error {
	listener := must(tls.Listen("tcp", "127.0.0.1:0", to))
	defer listener.Close()
	from = from.Clone()
	from.ServerName = host
	dialed := tls.Client(must(net.Dial("tcp", listener.Addr().String())), from)
	defer dialed.Close()
	accepted := must(listener.Accept()).(*tls.Conn)
	defer accepted.Close()
	served := make(chan error)
	go func() { served <- accepted.Handshake() }()
	return errors.Join(dialed.Handshake(), <-served)
}

func TestPeersFollowAReload(t *testing.T) {
	member := func(own, trusted string, commonName bool) *Set {
		return read(config.Config{TLS: config.TLS{PeerCertificate: own, PeerKey: own, PeerCA: trusted, PeerCommonName: commonName}})
	}
	first, second, plain := selfSigned(t, "1", "host"), selfSigned(t, "2", "host"), selfSigned(t, "host")
	a, b := NewStore(member(first, first, false)), NewStore(member(first, first, false))
	from, to := a.PeerTLS(), b.PeerTLS()
	for _, step := range []struct {
		what, host string
		a, b       *Set
		works      bool
	}{
		{"at first", "host", a.Current(), b.Current(), true},
		{"another host", "other", a.Current(), b.Current(), false},
		{"the server is not trusted", "host", member(first, first, false), member(second, first, false), false},
		{"the client is not trusted", "host", member(first, second, false), member(second, second, false), false},
		{"both are renewed", "host", member(second, second, false), member(second, second, false), true},
		{"a common name", "host", member(plain, plain, false), member(plain, plain, false), false},
		{"an accepted common name", "host", member(plain, plain, true), member(plain, plain, true), true},
	} {
		a.Replace(step.a)
		b.Replace(step.b)
		if err := handshake(from, to, step.host); (err == nil) != step.works {
			t.Errorf("%s: %v", step.what, err)
		}
	}
}

// The files of a mounted secret can keep their size and their time when they are renewed.
func TestPeersFollowTheirFiles(t *testing.T) {
	member := func(file string) *tls.Config {
		return NewStore(read(config.Config{TLS: config.TLS{PeerCertificate: file, PeerKey: file, PeerCA: file}})).PeerTLS()
	}
	old, renewed, mounted := selfSigned(t, "1", "host"), selfSigned(t, "2", "host"), filepath.Join(t.TempDir(), "secret.pem")
	mount := func(text []byte) {
		if err := errors.Join(os.WriteFile(mounted, text, 0o600), os.Chtimes(mounted, time.Time{}, time.Unix(1, 0))); err != nil {
			t.Fatal(err)
		}
	}
	mount(must(os.ReadFile(old)))
	running := member(mounted)
	for _, text := range [][]byte{must(os.ReadFile(renewed)), []byte("half of the next renewal")} {
		mount(text)
		if err := errors.Join(handshake(running, member(renewed), "host"), handshake(member(renewed), running, "host")); err != nil {
			t.Error(err)
		}
	}
}
