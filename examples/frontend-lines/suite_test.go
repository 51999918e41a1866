package main

import (
	"net"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/sdktest"
)

func TestFrontendKeepsItsPromises(t *testing.T) {
	sdktest.TestFrontend(t, openCore(t, false), `{"listen": "127.0.0.1:0"}`, func() sdk.Frontend { return &lines{} })
}

func TestOwnerOfASpaceOnASecuredServer(t *testing.T) {
	node, super := openCore(t, true), []sdk.Identity{sdk.Super}
	token, hash := access.NewToken()
	for _, request := range []access.Request{
		{Do: access.AddSpace, Name: "team", Path: "/team"},
		{Do: access.AddAccount, Name: "ann", Roles: []string{"team.owner"}},
		{Do: access.AddToken, Name: "ann", TokenHash: hash},
	} {
		if _, err := node.Access(t.Context(), sdk.Operator{Identities: super}, request); err != nil {
			t.Fatal(err)
		}
	}
	ann, err := sdk.LogIn(t.Context(), node, sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	session := sdk.NewReopeningCaller(node, sdk.Login{Identities: ann})
	defer session.Close()
	rule := `{"paths": ["/team/*"], "cel": "size(newText) < 2", "message": "too\nlong"}`
	if _, err := sdk.NewNodes(session).Create(t.Context(), "/grove/validators/team:short", []byte(rule)); err != nil {
		t.Fatal(err)
	}
	grant, _ := plugins.ParseGrant([]string{"read", "write"})
	say, hear, hangUp := dial(t, plugins.Limit(node, grant))
	defer hangUp()
	for _, step := range [][2]string{
		{"GET /team", "ERR get /team: the server asks for a login first; log the client in with sdk.LogIn, " +
			"or give a frontend that acts for itself the grant as:world:anyone"},
		{"LOGIN " + token, "OK"},
		{"SET /team/a 10", "ERR put /team/a: refused by team:short: /team/a: too long"},
		{"SET /team/a 9", "OK"},
		{"GET /team/a", "VALUE 9"},
	} {
		say(step[0])
		if got := hear(); got != step[1] {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
}

// openCore opens a core of its own for the test, and waits until it serves.
func openCore(t *testing.T, loginRequired bool) *core.Node {
	t.Helper()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node, err := core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, LoginRequired: loginRequired})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for status, _ := node.Status(t.Context()); !status.Serving || node.FeatureLevels(t.Context()).Cluster < core.FeatureLevel; status, _ = node.Status(t.Context()) {
		select {
		case <-tick.C:
		case <-t.Context().Done():
			t.Fatal("the core does not serve")
		}
	}
	return node
}
