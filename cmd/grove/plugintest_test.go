//go:build slow

package main

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/plugintest"
)

func TestPlugintestGivesNameAndGrants(t *testing.T) {
	t.Setenv("GROVE", "") // TestMain has put this program into PATH
	host := plugintest.Start(t, plugintest.Config{Name: "door", Grant: []string{"keys:/kv", "write:/a,b"}})
	if status, err := host.Status(t.Context()); status.Frontend != "door" {
		t.Errorf("the name is %q, %v", status.Frontend, err)
	}
	if _, err := sdk.Complete(host).KeyStatus(t.Context(), "/kv"); err != nil {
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
