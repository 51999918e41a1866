package server

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// TestTakenHTTPPort: another program at the default port does not keep a server from starting. At a port that somebody has
// chosen, it does.
func TestTakenHTTPPort(t *testing.T) {
	if other, err := new(net.ListenConfig).Listen(t.Context(), "tcp", config.DefaultHTTP); err == nil {
		defer other.Close()
	} // otherwise another program has it already
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	addresses := config.Listen{ZooKeeper: "127.0.0.1:0", Peer: "127.0.0.1:0", HTTP: config.DefaultHTTP}
	l, err := listenAll(t.Context(), addresses, log)
	if err != nil {
		t.Fatal(err)
	}
	if l.http != nil || !strings.Contains(out.String(), "listen.http") {
		t.Errorf("%v is open, and the log has %s", l.http, &out)
	}
	addresses.HTTP = l.zookeeper.Addr().String()
	_, err = listenAll(context.Background(), addresses, log)
	if err == nil || !strings.HasPrefix(err.Error(), "listen.http: ") {
		t.Errorf("at a chosen port: %v", err)
	}
	l.close()
}

// TestHTTPWithoutPlainClients: a server that ZooKeeper clients reach only with TLS opens no plain port by default.
func TestHTTPWithoutPlainClients(t *testing.T) {
	for _, test := range []struct{ zookeeper, http, want string }{
		{"", config.DefaultHTTP, ""}, {"", ":80", ":80"}, {":2181", config.DefaultHTTP, config.DefaultHTTP}, {":2181", "", ""},
	} {
		l := config.Listen{ZooKeeper: test.zookeeper, HTTP: test.http}
		if got := l.PlainHTTP(); got != test.want {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

// TestShownRules: the last denial of a rule names a node and quotes its data, which not everybody may read.
func TestShownRules(t *testing.T) {
	rules := []admit.RuleStatus{{Name: "v", LastFault: "panic: secret", LastDenial: &sdk.Denial{Path: "/private"}}}
	if got := shownRules(rules, false)[0]; got.Name != "v" || got.LastFault != "" || got.LastDenial != nil {
		t.Errorf("%+v", got)
	}
	if got := shownRules(rules, true)[0]; got.LastFault == "" || got.LastDenial == nil {
		t.Errorf("super: %+v", got)
	}
}

func TestSASLIdentity(t *testing.T) {
	users := []sasl.User{{Name: "bob", Password: "right"}}
	if got := saslIdentity(users, "bob", "right"); len(got) != 1 || got[0].ID != "bob" {
		t.Errorf("%v", got)
	}
	for _, wrong := range [][2]string{{"bob", "wrong"}, {"bob", ""}, {"ann", "right"}} {
		if got := saslIdentity(users, wrong[0], wrong[1]); got != nil {
			t.Errorf("%v: %v", wrong, got)
		}
	}
}

// A server that serves only TLS opens no plain port for ZooKeeper clients.
func TestListenWithTLSOnly(t *testing.T) {
	listeners, err := listenAll(t.Context(), config.Listen{Admin: "127.0.0.1:0", Peer: "127.0.0.1:0", ZooKeeperTLS: "127.0.0.1:0"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer listeners.close()
	if listeners.zookeeper != nil || listeners.tls == nil {
		t.Errorf("%+v", listeners)
	}
}
