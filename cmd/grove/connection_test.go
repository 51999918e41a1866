package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/cmd/internal/version"
)

// pair writes a certificate for 127.0.0.1, which is its own authority, and its key.
func pair(t *testing.T, dir, name string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for ending, block := range map[string]*pem.Block{".pem": {Type: "CERTIFICATE", Bytes: certificate}, ".key": {Type: "PRIVATE KEY", Bytes: encoded}} {
		if err := os.WriteFile(filepath.Join(dir, name+ending), pem.EncodeToMemory(block), 0o600); err != nil { // clitest would replace DIR
			t.Fatal(err)
		}
	}
}

// only runs a server with one client port, and returns when it is up.
func only(t *testing.T, change func(*config.Config)) {
	t.Helper()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	cfg.Listen = config.Listen{Admin: "127.0.0.1:0", Peer: "127.0.0.1:0"}
	cfg.NATS.Enabled = false
	change(&cfg)
	runServer(t, cfg)
}

// runServer runs a server until the test ends.
func runServer(t *testing.T, cfg config.Config) server.Addresses {
	t.Helper()
	s, err := server.Start(networktest.Context(t), cfg, server.Options{Version: version.Name})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s.Addresses()
}

// TestCommandsSpeakTLS: on a server with a TLS port alone that needs certificates, every command works that a profile or the
// environment gives what it needs, and a command without that says at once what is missing.
func TestCommandsSpeakTLS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir, address := t.TempDir(), freeAddress(t)
		pair(t, dir, "server")
		pair(t, dir, "alice")
		file := func(name string) string { return filepath.Join(dir, name) }
		only(t, func(c *config.Config) {
			c.Listen.ZooKeeperTLS = address
			c.TLS = config.TLS{Certificate: file("server.pem"), Key: file("server.key"), ClientCA: file("alice.pem"), ClientAuth: "need"}
			c.SASL.Users = []sasl.User{{Name: "bob", Password: "secret"}}
		})
		clitest.WriteFile(t, dir, "profile.yaml", "server: "+address+"\ntls-ca: server.pem\ntls-cert: alice.pem\ntls-key: alice.key\n")
		clitest.WriteFile(t, dir, "bob", "bob:secret\n")

		works := func(want string, args ...string) {
			t.Helper()
			if out, err := command(t, args...); err != nil || !strings.Contains(out, want) {
				t.Errorf("%v: %s, %v", args, out, err)
			}
		}
		t.Setenv("GROVE_PROFILE", file("profile.yaml"))
		works("/a\n", "create", "/a", "x")
		works("voter", "member", "list")
		works("operations", "bench", "get", "--count", "10", "--sessions", "1", "--keys", "1")
		works("NAME", "validator", "status") // from the admin port, which the server tells
		works("/b\n", "create", "/b", "--sasl", "@"+file("bob"))
		t.Setenv("GROVE_PROFILE", os.DevNull)
		t.Setenv("GROVE_SERVER", address)
		t.Setenv("GROVE_TLS_CA", file("server.pem"))
		t.Setenv("GROVE_TLS_CERT", file("alice.pem"))
		t.Setenv("GROVE_TLS_KEY", file("alice.key"))
		works("x\n", "get", "/a")

		fails := func(want string, args ...string) {
			t.Helper()
			began := time.Now()
			if out, err := command(t, args...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: %s, %v; want %s", args, out, err, want)
			}
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("%v took %v", args, took)
			}
		}
		fails("authentication failed", "get", "/a", "--sasl", "bob:wrong")
		t.Setenv("GROVE_TLS_CERT", "")
		fails("--tls-key needs --tls-cert", "get", "/a")
		t.Setenv("GROVE_TLS_KEY", "")
		fails("set --tls-cert and --tls-key", "get", "/a")
		t.Setenv("GROVE_TLS_CA", "")
		fails("set --tls-ca to", "get", "/a", "--tls")
		fails("the server speaks TLS at this port; add --tls", "get", "/a")
	})
}

// TestServeIgnoresClientVariables: a shell has both kinds of variables, and the server does not take one for a key.
func TestServeIgnoresClientVariables(t *testing.T) {
	var environ []string
	for _, flag := range config.ClientFlags {
		environ = append(environ, config.ClientVariable(flag)+"=x")
	}
	if _, err := config.Load(config.Sources{File: clitest.TempFile(t, "log: {level: info}\n"), Environ: environ}); err != nil {
		t.Error(err)
	}
}

// command runs a command in this process.
func command(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	root := newRoot(cli.NewEnv(strings.NewReader(""), &out, io.Discard))
	root.SetArgs(args)
	err := root.ExecuteContext(networktest.Context(t))
	return out.String(), err
}

// The session began with the old CAs, and continues after the member has restarted with only the new CAs.
func TestSessionOutlivesTheCAs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const member = "--config grove-cluster/members/n1/koanf.yaml --tls.client_auth need"
		const admin = " --profile grove-cluster/users/admin/profile.yaml"
		w := newWorkstation(t)
		w.works("init --members 127.0.0.1", "")
		w.serve(member)
		w.works("put /w/a first"+admin, "")
		watcher := w.keepRunning("watch /w --into out" + admin)
		watcher.printed("1 written", "^$")
		for _, stage := range []string{"trust", "issue", "drop"} {
			w.works("init rotate-ca "+stage, "")
			w.works("put /w/a "+stage+admin, "")
			time.Sleep(time.Second)
			watcher.printed("1 written", "^$")
		}
		w.kill[0]()
		w.serve(member)
		w.works("put /w/a last"+admin, "")
		time.Sleep(time.Minute)
		watcher.printed("1 written", "^warning: connection lost[^\n]*\nconnected again\n$")
	})
}

func TestWatcherSaysThatItsCAIsOutdated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const member = "--config grove-cluster/members/n1/koanf.yaml"
		const admin = " --profile grove-cluster/users/admin/profile.yaml"
		copyCA := func() {
			ca, err := os.ReadFile("grove-cluster/users/admin/ca.pem")
			if err == nil {
				err = os.WriteFile("copy.pem", ca, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		w := newWorkstation(t)
		w.works("init --members 127.0.0.1", "")
		w.serve(member)
		w.works("put /w/a first"+admin, "")
		copyCA()
		watcher := w.keepRunning("watch /w --into out --tls-ca copy.pem" + admin)
		watcher.printed("1 written", "^$")
		w.kill[0]()
		for _, stage := range []string{"trust", "issue", "drop"} {
			w.works("init rotate-ca "+stage, "")
		}
		w.serve(member)
		w.works("put /w/a last"+admin, "")
		time.Sleep(time.Minute)
		watcher.printed("^$", "^warning: connection lost[^\n]*\nwarning: cannot connect: [^\n]*unknown authority[^\n]*\n$")
		copyCA()
		time.Sleep(time.Minute)
		watcher.printed("1 written", "connected again")
	})
}
