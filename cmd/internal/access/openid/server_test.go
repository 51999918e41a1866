package openid_test

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A server starts while its provider is down, logs its users in afterwards, and follows each reload.
func TestInAServer(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key, ctx := newKey("1"), onNetwork(t)
		i := startIssuer(t, key)
		i.answer(down)
		cfg := servertest.Config(t.TempDir())
		cfg.Listen.HTTP = "127.0.0.1:4768"
		cfg.Providers = []config.Provider{i.settings(gives("groups", "ops", "admin"))}
		cfg.Providers[0].ConsoleScopes = []string{"openid"}
		var next atomic.Pointer[config.Config]
		hangups := make(chan os.Signal, 1)
		s, err := servertest.Start(ctx, cfg, server.Options{Hangups: hangups, Reload: func() (config.Config, error) { return *next.Load(), nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		reload := func(providers ...config.Provider) {
			changed := cfg
			changed.Providers = providers
			next.Store(&changed)
			hangups <- os.Interrupt
			time.Sleep(time.Second)
		}
		token := i.token(key, claims{"groups": []string{"ops"}})
		open := func(path string, status int) *http.Response {
			t.Helper()
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+cfg.Listen.HTTP+path, nil)
			request.Header.Set("Authorization", "Bearer "+token)
			response, err := network.HTTPClient(ctx, nil).Do(request)
			if err != nil || response.StatusCode != status {
				t.Fatalf("%s: got %v, %v; want status %d", path, response, err, status)
			}
			t.Cleanup(func() { response.Body.Close() })
			return response
		}
		isAdmin := func() bool {
			var answer struct{ Account access.Caller }
			if err := json.NewDecoder(open("/v1/whoami", http.StatusOK).Body).Decode(&answer); err != nil || answer.Account.Accounts[0] != "corp:ann" {
				t.Fatal(answer, err)
			}
			return answer.Account.Admin
		}
		finding := func() (found doctor.Finding) {
			response, err := network.HTTPClient(ctx, nil).Get("http://" + cfg.Listen.HTTP + "/v1/doctor")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			var answer struct{ Findings []doctor.Finding }
			json.NewDecoder(response.Body).Decode(&answer)
			for _, f := range answer.Findings {
				if f.Check == "oidc" {
					found = f
				}
			}
			return found
		}

		time.Sleep(10 * time.Second)
		open("/v1/whoami", http.StatusServiceUnavailable)
		if f := finding(); f.State != doctor.Warning || !strings.Contains(f.Text, "has no keys of the provider corp") || strings.Contains(f.Text, i.url) {
			t.Errorf("during the outage, doctor tells a stranger %+v", f)
		}
		i.answer(nil)
		time.Sleep(10 * time.Second)
		if !isAdmin() || finding().State != doctor.OK {
			t.Errorf("the group ops gives no role, or doctor says %+v", finding())
		}
		offered, _ := io.ReadAll(open("/console/providers.json", http.StatusOK).Body)
		if policy := open("/", http.StatusOK).Header.Get("Content-Security-Policy"); !strings.HasSuffix(policy, "connect-src 'self' "+i.url) ||
			!strings.Contains(string(offered), i.url+"/auth") {
			t.Errorf("the console gets %s, and the policy %s", offered, policy)
		}

		var ended atomic.Bool
		events := open("/v1/watch", http.StatusOK).Body
		go func() {
			io.Copy(io.Discard, events)
			ended.Store(true)
		}()
		broken := i.settings()
		broken.CAFile = "missing.pem"
		reload(broken)
		if reload(cfg.Providers...); ended.Load() {
			t.Error("a reload that fails, or that changes nothing, has ended a watch")
		}
		if reload(i.settings()); !ended.Load() || isAdmin() {
			t.Error("the watch or the role outlasts the mapping")
		}
		reload()
		open("/v1/whoami", http.StatusUnauthorized)
	})
}
