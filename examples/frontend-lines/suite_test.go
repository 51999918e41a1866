package main

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/sdktest"
)

func TestFrontendKeepsItsPromises(t *testing.T) {
	sdktest.TestFrontend(t, clienttest.Start(t).Host(), `{"listen": "127.0.0.1:0"}`, func() sdk.Frontend { return &lines{} })
}

func TestOwnerOfASpaceOnASecuredServer(t *testing.T) {
	server := clienttest.StartSecured(t)
	token, hash := access.NewToken()
	server.Manage(t,
		access.Request{Do: access.AddSpace, Name: "team", Path: "/team"},
		access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"team.owner"}},
		access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	ann, err := sdk.LogIn(t.Context(), server.Host(), sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	session := sdk.NewReopeningCaller(server.Host(), sdk.Login{Identities: ann})
	defer session.Close()
	rule := `{"paths": ["/team/*"], "cel": "size(newText) < 2", "message": "too\nlong"}`
	if _, err := sdk.NewNodes(session).Create(t.Context(), "/grove/validators/team:short", []byte(rule)); err != nil {
		t.Fatal(err)
	}
	say, hear, hangUp := dial(t, server.FrontendHost(t, "lines", "read", "write"))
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
