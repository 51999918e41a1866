package server

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A server starts although the default HTTP port is in use. It does not start if the user chose the port.
func TestTakenHTTPPort(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx := networktest.Context(t)
		other, err := simtest.NetworkOf(t).Listen(ctx, "tcp", config.DefaultHTTP)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		var out bytes.Buffer
		log := slog.New(slog.NewTextHandler(&out, nil))
		addresses := config.Listen{ZooKeeper: "127.0.0.1:0", Peer: "127.0.0.1:0", HTTP: config.DefaultHTTP}
		l, err := listen(ctx, addresses, t.TempDir(), log)
		if err != nil {
			t.Fatal(err)
		}
		if l.http != nil || !strings.Contains(out.String(), "listen.http") {
			t.Errorf("%v is open, and the log has %s", l.http, &out)
		}
		addresses.HTTP = l.zookeeper.Addr().String()
		_, err = listen(ctx, addresses, t.TempDir(), log)
		if err == nil || !strings.HasPrefix(err.Error(), "listen.http: ") {
			t.Errorf("at a chosen port: %v", err)
		}
		l.close()
	})
}

// A server that serves only TLS opens no plain port for ZooKeeper clients.
func TestListenWithTLSOnly(t *testing.T) {
	listeners, err := listen(t.Context(), config.Listen{Admin: "127.0.0.1:0", Peer: "127.0.0.1:0", ZooKeeperTLS: "127.0.0.1:0"}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer listeners.close()
	if listeners.zookeeper != nil || listeners.zookeeperTLS == nil {
		t.Errorf("%+v", listeners)
	}
}

func TestListenOnANameThatNoLongerResolves(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx, dir, addresses, log := networktest.Context(t), t.TempDir(), config.Listen{Peer: "n1.test:2888"}, slog.New(slog.DiscardHandler)
		if _, err := listen(ctx, addresses, dir, log); err == nil {
			t.Fatal("the server listens on an unknown name")
		}
		if err := os.WriteFile(filepath.Join(dir, "member-hosts"), []byte(`{"n1.test":["127.0.0.1"]}`+"\n713b3d8d\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		l, err := listen(ctx, addresses, dir, log)
		if err != nil || addressOf(l.peer) != "127.0.0.1:2888" {
			t.Fatal(l, err)
		}
		l.close()
	})
}

// Debian gives a machine's own name the address 127.0.1.1. The member says so when it gets a peer on another machine.
func TestPeerPortOnLoopback(t *testing.T) {
	for ip, warns := range map[string]bool{"127.0.1.1": true, "::": false, "192.0.2.1": false} {
		simtest.Run(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			grown := time.Now().Add(10 * time.Minute)
			members := func() []string {
				if time.Now().Before(grown) {
					return []string{"127.0.1.1:2888", "localhost:2889", "0.0.0.0:2890"}
				}
				return []string{"127.0.1.1:2888", "192.0.2.2:2888"}
			}
			var out bytes.Buffer
			warnOfLoopback(ctx, &net.TCPAddr{IP: net.ParseIP(ip), Port: 2888}, members, slog.New(slog.NewTextHandler(&out, nil)))
			if warns != (out.Len() > 0) || warns && !strings.Contains(out.String(), "member=192.0.2.2:2888") {
				t.Errorf("at %s, the log has %q", ip, &out)
			}
		})
	}
}
