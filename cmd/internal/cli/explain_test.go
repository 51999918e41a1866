package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// statusServer starts an admin port whose page /status has this text.
func statusServer(t *testing.T, text string) (address string) {
	t.Helper()
	return networktest.ServeHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if fmt.Fprint(w, text); r.URL.Path != "/status" {
			t.Error("asked for", r.URL.Path)
		}
	})
}

// muteServer starts a server that accepts connections, reads the request, and opens no session.
func muteServer(t *testing.T) (address string) {
	t.Helper()
	ln := simtest.Listen(t)
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			_, _ = nc.Read(make([]byte, 1<<10)) // closing with unread data would reset the connection
			nc.Close()
		}
	}()
	return ln.Addr().String()
}

const (
	leaderless = `{"node": "n1", "serving": false, "why": "server is not serving: the cluster has no leader"}`
	lowOnDisk  = `{"node": "n1", "serving": true, "warnings": ["only 3 MiB of the disk are free: the cluster accepts only deletes until there is more"]}`
)

// TestSilenceHasAReason: a command that gets no session prints the reason that the admin port has.
func TestSilenceHasAReason(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, c := range []struct{ admin, want string }{
			{statusServer(t, leaderless), ": no session: EOF; n1 says: server is not serving: the cluster has no leader\n"},
			{statusServer(t, lowOnDisk), ": no session: EOF\n"},
			{muteServer(t), " gave no reason: read the server's log\n"},
		} {
			env := loadEnv(t, "--server", muteServer(t), "--admin", c.admin, "--timeout", "2s")
			cmd := new(cobra.Command)
			cmd.SetContext(networktest.Context(t))
			err := env.Action(func(context.Context, *client.Client, []string) error { return nil })(cmd, nil)
			if text := fmt.Sprintln(err); ExitStatus(err) != ExitFailed || !strings.HasPrefix(text, "no answer in time (--timeout); ") || !strings.HasSuffix(text, c.want) {
				t.Errorf("%d, %s", ExitStatus(err), text)
			}
		}
	})
}

// TestExplainFailure checks which errors get a reason, and which reason.
func TestExplainFailure(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, c := range []struct {
			err   error
			admin string
			want  string
		}{
			{sdk.CodeSystemError, lowOnDisk, "system error; n1 says: only 3 MiB of the disk are free: the cluster accepts only deletes until there is more"},
			{sdk.CodeSystemError, leaderless, "system error"},
			{sdk.CodeConnectionLoss, leaderless, "connection loss; n1 says: server is not serving: the cluster has no leader"},
			{context.Canceled, leaderless, "context canceled"},
			{sdk.CodeNoNode, lowOnDisk, sdk.CodeNoNode.Error()},
		} {
			got := adminClient("a:1", statusServer(t, c.admin)).ExplainFailure(networktest.Context(t), c.err).Error()
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		}
	})
}

// A write that gets no answer names the rule whose module the server is compiling.
func TestTimeoutNamesTheCompilingModule(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for rule, compiling := range map[string]bool{
			`"mode": "enforce"`:                    true,
			`"mode": "enforce", "ready": true`:     false,
			`"mode": "enforce", "error": "broken"`: false,
			`"mode": "off"`:                        false,
		} {
			admin := networktest.ServeHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(w, map[string]string{
					"/status": `{"node": "n1", "serving": true}`, "/validators": `[{"name": "ports", "module": "ab12", ` + rule + `}]`,
				}[r.URL.Path])
			})
			env := loadEnv(t, "--server", muteServer(t), "--admin", admin)
			text := Fail(env.Admin.ExplainFailure(networktest.Context(t), context.DeadlineExceeded)).Error()
			if !strings.HasPrefix(text, "no answer in time") || strings.Contains(text, "compiling the module of the rule ports") != compiling {
				t.Errorf("%s: %s", rule, text)
			}
		}
	})
}

// TestIsSameServer checks that a command never reports the reason of another server, unless the user names its admin port.
func TestIsSameServer(t *testing.T) {
	const elsewhere = `{"node": "n1", "members": [{"id": "n1", "clients": "127.0.0.1:2191"}, {"id": "n2", "clients": "127.0.0.1:2192"}]}`
	for _, c := range []struct {
		servers, admin, status string
		want                   bool
	}{
		{DefaultServers, defaultAdmin, leaderless, true},
		{"127.0.0.1:2191", defaultAdmin, leaderless, false},
		{"127.0.0.1:2191", "127.0.0.1:9191", leaderless, true},
		{"127.0.0.1:2191", defaultAdmin, elsewhere, true},
		{"h:1,localhost:2191", defaultAdmin, elsewhere, true},
		{"127.0.0.1:2192", defaultAdmin, elsewhere, false},
		{DefaultServers, defaultAdmin, elsewhere, false},
	} {
		var s ServerStatus
		if err := json.Unmarshal([]byte(c.status), &s); err != nil {
			t.Fatal(err)
		}
		if got := adminClient(c.servers, c.admin).isSameServer(&s); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func adminClient(servers, admin string) *AdminClient {
	return &AdminClient{Address: admin, conn: &Connection{Servers: servers, asked: new(sync.Map)}}
}
