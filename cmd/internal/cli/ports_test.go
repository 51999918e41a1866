package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A host without a port gets the usual one. All other items stay as they are.
func TestServersGetTheUsualPort(t *testing.T) {
	for _, c := range []struct{ given, flag, want string }{
		{"zk1", "--json", "zk1:2181"},
		{"zk1", "--tls", "zk1:2281"},
		{"zk1", "--tls-name=zk", "zk1:2281"},
		{"zk1:1, zk2,10.0.0.3", "--json", "zk1:1,zk2:2181,10.0.0.3:2181"},
		{"::1,[::1],[::1]:1,fe80::1%eth0", "--json", "[::1]:2181,[::1]:2181,[::1]:1,[fe80::1%eth0]:2181"},
		{"2181,:1,zk1:,zk1/app,", "--json", "2181,:1,zk1:,zk1/app,"},
	} {
		if got := loadEnv(t, "--server", c.given, c.flag).Conn.Servers; got != c.want {
			t.Errorf("--server %s %s: got %s, want %s", c.given, c.flag, got, c.want)
		}
	}
}

// The admin port and NATS do not say why they refuse a login. With a profile, the error names the command that renews it.
func TestRefusedLoginAdvisesTheProfile(t *testing.T) {
	for token, want := range map[string]string{"": "; run 'grove login --profile p'", "old": "has expired or was revoked, run 'grove login --profile p'"} {
		conn := &Connection{profile: profile.Profile{Name: "p"}, token: token, sources: map[string]source{"token": fromProfile}}
		if err := conn.AdviseLogin(Fail(ErrLoginRefused)); !strings.HasSuffix(err.Error(), want) {
			t.Errorf("with the token %q: %v", token, err)
		}
	}
}

// The user has logged in to another cluster long ago, and expects the server on this machine.
func TestConnectionErrorNamesTheProfileThatChoseTheServer(t *testing.T) {
	for from, want := range map[source]bool{fromProfile: true, fromEnvironment: false} {
		conn := &Connection{profile: profile.Profile{Name: "prod"}, sources: map[string]source{"server": from}}
		for _, cause := range []error{&net.OpError{Op: "dial", Err: errors.New("no such host")}, client.ErrNoSession} {
			if err := conn.AdviseLogin(Fail(cause)); strings.Contains(err.Error(), "the profile prod has chosen the server") != want {
				t.Errorf("server from source %v: %v", from, err)
			}
		}
	}
}

// If nothing listens at the port that the command has assumed, the error names the ways to the port with TLS.
func TestRefusalAtTheAssumedPortAdvisesLogin(t *testing.T) {
	for _, c := range []struct {
		given, flag string
		want        bool
	}{{"zk1", "--json", true}, {"zk1:2181", "--json", false}, {"zk1", "--tls", false}} {
		conn := loadEnv(t, "--server", c.given, c.flag).Conn
		refused := fmt.Errorf("connect to %s: %w", conn.Servers, &net.OpError{Op: "dial", Err: errors.New("connection refused")})
		if err := conn.AdviseLogin(Fail(refused)); strings.Contains(err.Error(), "run 'grove login zk1', or add --tls") != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A host without a port finds the profile of its login, and that profile's token goes to no other port.
func TestHostFindsItsProfile(t *testing.T) {
	for _, variable := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(variable, filepath.Join(t.TempDir(), "home"))
	}
	t.Setenv(config.ClientVariable("profile"), "")
	for name, values := range map[string]map[string]string{
		"secure": {"server": "secure:2281,other:2281", "tls": "true"},
		"plain":  {"server": "plain:2181"},
		"odd":    {"server": "odd:12181"},
	} {
		if _, err := profile.Save(name, values, "secret", nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ given, flag, want, profile string }{
		{"other", "--json", "other:2281", "secure"},
		{"plain", "--json", "plain:2181", "plain"},
		{"plain", "--tls", "plain:2281", ""},
		{"odd", "--json", "odd:2181", ""},
	} {
		conn := loadEnv(t, "--server", c.given, c.flag).Conn
		if conn.settingsErr != nil || conn.Servers != c.want || conn.profile.Name != c.profile || conn.UsesSavedToken() != (c.profile != "") {
			t.Errorf("%+v: got %s with the profile %q: %v", c, conn.Servers, conn.profile.Name, conn.settingsErr)
		}
	}
}

// A URL means the port of its scheme. A bare host means port 80 if an admin port answers there, and otherwise 9180. No probe
// has the login, or takes much of the timeout.
func TestAdminHostGetsItsPort(t *testing.T) {
	admin := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"node":"n1"}`) }
	locked := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }
	guarded := func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the admin port needs a login", http.StatusUnauthorized)
	}
	silent := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	type ports = map[string]http.HandlerFunc
	for i, c := range []struct {
		given, want string
		ports       ports
	}{
		{"127.0.0.1", "127.0.0.1", ports{"80": admin, "9180": admin}},
		{"127.0.0.1", "127.0.0.1", ports{"80": guarded, "9180": admin}},
		{"127.0.0.1", "127.0.0.1:9180", ports{"9180": admin}},
		{"127.0.0.1", "127.0.0.1:9180", ports{"80": locked, "9180": admin}},
		{"127.0.0.1", "127.0.0.1:9180", ports{"80": silent, "9180": admin}},
		{"127.0.0.1", "127.0.0.1:9180", nil},
		{"https://127.0.0.1", "https://127.0.0.1", ports{"443": admin, "9180": admin}},
		{"https://::1", "https://[::1]", nil},
		{"http://127.0.0.1", "127.0.0.1", ports{"80": admin, "9180": admin}},
		{"http://127.0.0.1:9180", "127.0.0.1:9180", ports{"9180": admin}},
	} {
		simtest.Run(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(networktest.Context(t), time.Second)
			defer cancel()
			for port, handler := range c.ports {
				listener, err := network.Listen(ctx, "127.0.0.1:"+port)
				if err != nil {
					t.Fatal(err)
				}
				server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if login := r.Header.Get("Authorization"); login != "" || strings.Contains(c.given, "://") {
						t.Errorf("case %d: port %s has got a probe with the login %q", i, port, login)
					}
					handler(w, r)
				})}
				go func() { _ = server.Serve(listener) }() // Close ends it
				defer server.Close()
			}
			begun := time.Now()
			got, err := loadEnv(t, "--admin", c.given, "--user", "ann:secret").Admin.Locate(ctx)
			if took := time.Since(begun); got != c.want || err != nil || took > time.Second/2 {
				t.Errorf("case %d: got %s after %v, want %s: %v", i, got, took, c.want, err)
			}
		})
	}
}
