package cli

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/simtest"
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

// --admin HOST means the usual admin port, and still finds a reverse proxy at port 80.
func TestAdminHostGetsItsPort(t *testing.T) {
	for listens, want := range map[string]string{"9180": "127.0.0.1:9180", "80": "127.0.0.1", "1": "127.0.0.1:9180"} {
		simtest.Run(t, func(t *testing.T) {
			ctx := networktest.Context(t)
			listener, err := network.Listen(ctx, "127.0.0.1:"+listens)
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"node":"n1"}`) })}
			go func() { _ = server.Serve(listener) }() // Close ends it
			defer server.Close()
			if got, err := loadEnv(t, "--admin", "127.0.0.1").Admin.Locate(ctx); got != want || err != nil {
				t.Errorf("with a server at port %s: got %s, %v", listens, got, err)
			}
		})
	}
}
