//go:build slow

package main

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/plugintest"
)

// The port of one member's etcd frontend is in use. Only the probe that asks for frontends fails, until the port is free.
func TestFrontendThatHasNeverStartedIsReported(t *testing.T) {
	t.Parallel()
	const probe, why = "/readyz?vote&frontends", "the frontend etcd has never started: "
	taken, err := net.Listen("tcp", freeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	e := newEnsembleWith(t, func(id string) []string {
		return map[string][]string{"n1": {"--etcd.listen=" + taken.Addr().String()}}[id]
	})
	s := e.servers[0]
	passes := func(path string) func() bool {
		return func() bool { status, _ := s.page(path); return status == http.StatusOK }
	}
	eventually(t, "the log names the frontend", func() bool { return s.log.count("a frontend has never started") == 1 })
	eventually(t, "the member votes", passes("/readyz?vote"))
	if status, text := s.page(probe); status != http.StatusServiceUnavailable || !strings.HasPrefix(text, why) {
		t.Errorf("the probe gets %d, %q", status, text)
	}
	said, warning, status := runGrove(t, "ready", "--admin", s.admin)
	if status != 0 || !strings.HasPrefix(said, "ok\n") || !strings.Contains(warning, why) {
		t.Errorf("grove ready: status %d, %q, %q", status, said, warning)
	}
	taken.Close()
	eventually(t, "the probe passes", passes(probe))
}

func TestPlugintestGivesNameAndGrants(t *testing.T) {
	t.Setenv("GROVE", "") // TestMain has put this program into PATH
	host := plugintest.Start(t, plugintest.Config{Name: "door", Grant: []string{"keys:/kv", "write:/a,b"}})
	if status, err := host.Status(t.Context()); status.Frontend != "door" {
		t.Errorf("the name is %q, %v", status.Frontend, err)
	}
	if _, err := host.KeyStatus(t.Context(), "/kv"); err != nil {
		t.Errorf("the key root: %v", err)
	}
	session := sdk.NewReopeningCaller(host, sdk.Login{})
	defer session.Close()
	for path, want := range map[string]error{"/kv/a": nil, "/a,b": nil, "/other": sdk.CodeNoAuth} {
		if _, err := sdk.NewNodes(session).Put(t.Context(), path, nil); !errors.Is(err, want) {
			t.Errorf("put %s: %v, want %v", path, err, want)
		}
	}
}
