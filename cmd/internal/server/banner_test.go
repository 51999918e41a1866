package server

import (
	"context"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

func TestBannerSuggestsOnlyCommandsThatWork(t *testing.T) {
	type tree = map[string][]sdk.ACL
	open := []sdk.ACL{{Identity: sdk.Anyone, Perms: sdk.PermAll}}
	for name, c := range map[string]struct {
		nodes   tree
		require []string
		want    string
	}{
		"a new server":     {tree{"/": open}, nil, " create -p /path/to/node "},
		"the node exists":  {tree{"/": open, exampleNode: open}, nil, " set /path/to/node "},
		"a required login": {tree{"/": open}, []string{"sasl"}, "--profile FILE doctor"},
		"a protected root": {tree{"/": {{Identity: sdk.Anyone, Perms: sdk.PermRead}}}, nil, "--profile FILE doctor"},
	} {
		var out strings.Builder
		cfg := config.Default()
		cfg.ZooKeeper.Require = c.require
		b := banner{out: &out, ports: new(listeners), acl: func(path string) []sdk.ACL { return c.nodes[path] }}
		b.printCommands(&cfg, nil)
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %s", name, &out)
		}
	}
}

// The suggested command connects to the NATS server that has the messages.
func TestTailCommand(t *testing.T) {
	for where, want := range map[string]string{
		"nats://127.0.0.1:4222":                "grove nats tail 'a.b.>'",
		"nats://127.0.0.1:4231":                "grove nats tail --url nats://127.0.0.1:4231 'a.b.>'",
		"nats://10.0.0.1:4222 (n2 publishes)":  "grove nats tail --url nats://10.0.0.1:4222 'a.b.>'",
		"nats://u:xxxxx@10.0.0.1:4222":         "grove nats tail --url nats://u:xxxxx@10.0.0.1:4222 'a.b.>'",
		"nats://127.0.0.1:4222 (n2 publishes)": "grove nats tail 'a.b.>'",
	} {
		states := []plugins.State{{Name: "lines", State: plugins.Running}, {Name: "nats", State: plugins.Running, Where: where}}
		if got := tailCommand("a.b", states); got != want {
			t.Errorf("%s: %s, want %s", where, got, want)
		}
	}
	for _, states := range [][]plugins.State{nil, {{Name: "nats", State: plugins.Starting}}} {
		if got := tailCommand("grove", states); got != "" {
			t.Errorf("%v: %s", states, got)
		}
	}
}

type hostWithStatus struct {
	sdk.UnimplementedHost
	status sdk.Status
}

func (h hostWithStatus) Status(context.Context) (sdk.Status, error) { return h.status, nil }

func TestBannerSaysWhatTheMemberWaitsFor(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for want, status := range map[string]sdk.Status{
		"It waits until the cluster has a leader. A new cluster first waits for all of n1=a n2=b": {},

		"It waits until the cluster has a leader":                  {Term: 7},
		"It serves no clients, because " + replica.Retired.Error(): {Term: 7, Why: replica.Retired.Error()},
	} {
		var out strings.Builder
		b := banner{out: &out, host: hostWithStatus{status: status}}
		b.print(ctx, &config.Config{Members: []config.Member{{ID: "n1", Addr: "a"}, {ID: "n2", Addr: "b"}}})
		if _, got, _ := strings.Cut(out.String(), "\n"); got != want+"\n" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
