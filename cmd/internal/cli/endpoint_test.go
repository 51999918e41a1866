package cli

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
)

func TestPortURLLeadsToNoOtherCluster(t *testing.T) {
	for _, c := range []struct {
		server, listen, listed string
		secure                 bool
		want                   string
	}{
		{"127.0.0.1:2182", "127.0.0.1:2182", "nats://127.0.0.1:4223", false, "nats://127.0.0.1:4223"},
		{"localhost:2281", "127.0.0.1:2281", "tls://127.0.0.1:4222", true, "tls://localhost:4222"},
		{"a.example:2281", "[::]:2281", "tls://[::]:4222", true, "tls://a.example:4222"},
		{"a.example:2281", "10.0.0.1:2281", "tls://10.0.0.1:4222", true, "tls://a.example:4222"},
		{"a.example:2181", "10.0.0.1:2181", "nats://10.0.9.1:4222", false, "nats://10.0.9.1:4222"},
		{"a.example:2181", "[::]:2181", "nats://127.0.0.1:4222", false, "only its own machine"},
		{"localhost:12181", "127.0.0.1:2181", "nats://127.0.0.1:4222", false, "forwarded port"},
		{"localhost:12181", "[::]:2181", "nats://[::]:4222", false, "forwarded port"},
		{"a.example:2281", "[::]:2281", "nats://[::]:4222", true, "without TLS"},
		{"a.example:2181", "[::]:2181", "", false, "is not ready"},
	} {
		report := &zookeeper.ClusterReport{Listen: c.listen, Directory: &zookeeper.Directory{URLs: map[string]string{"nats": c.listed}}}
		got, err := PortURL(report, c.server, PortNATS, c.secure)
		if got != c.want && (err == nil || strings.Contains(c.want, "://") || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestProfileHasNoPortsForAnotherServer(t *testing.T) {
	file := tempFile(t, "server: localhost:1,b:1\nadmin: a:2\nnats-url: nats://a:3\n")
	for server, want := range map[string]bool{"127.0.0.1:1": true, "b:1": true, "c:1": false, "b:1,c:1": false} {
		env := loadEnv(t, "--profile", file, "--server", server)
		if hasNATS := env.Conn.Profile().Values[PortNATS.Key()] != ""; hasNATS != want || env.Admin.Explicit != want {
			t.Errorf("%s: NATS %v, admin port %v", server, hasNATS, env.Admin.Explicit)
		}
	}
}

func TestExplicitLoginReplacesThatForNATS(t *testing.T) {
	file := tempFile(t, "user: admin:a\nauth: super:s\nnats-login: admin:n\n")
	for flag, want := range map[string]string{"--retry": "admin:n", "--user=web:w": "web:w", "--token=t": ":t", "--sasl=web:w": "web:w"} {
		conn := loadEnv(t, "--profile", file, flag).Conn
		if user, secret, err := conn.passwordLogin(PortNATS, true); user+":"+secret != want || err != nil {
			t.Errorf("%s: %s:%s, %v", flag, user, secret, err)
		}
		if logins, _ := conn.credentials(); flag != "--retry" && len(logins) != 1 {
			t.Errorf("%s sends %s", flag, logins)
		}
	}
}
