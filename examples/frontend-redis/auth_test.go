package main_test

import (
	"context"
	"io"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

func TestLoginOpensASpaceUntilItIsRevoked(t *testing.T) {
	server := clienttest.Start(t)
	manage := func(request access.Request) { server.Manage(t, request) }
	password, _ := access.HashPassword("ann", "secret", false)
	token, hash := access.NewToken()
	manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
	manage(access.Request{Do: access.AddAccount, Name: "ann", Password: password, Roles: []string{"team.owner"}})
	manage(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	address := start(t, server.FrontendHost(t, "redis", "read", "write", "feed"))

	ann, listener, stranger := dial(t, address), dial(t, address), dial(t, address)
	subscribed := [2]string{"PSUBSCRIBE *", `["psubscribe" "*" 1]`}
	stranger.conversation([][2]string{{"GET grove/validators", "-ERR no such key is possible"}, subscribed})
	listener.conversation([][2]string{subscribed, {"PUNSUBSCRIBE", `["punsubscribe" "*" 0]`}, {"AUTH " + token, "OK"}, subscribed})
	ann.conversation([][2]string{
		{"AUTH ann guess", "-WRONGPASS invalid username-password pair or user is disabled."},
		{"GET team/a", "-NOPERM team/a: not authorized: read on /team/a needs a role, and the user has not logged in to an account; " +
			"log the client in, and open its session with the identities of that login"},
		{"AUTH ann secret", "OK"}, {"SET team/a 1", "OK"}, {"SET open 1 EX 100000", "OK"},
	})
	for p, key := range map[*person]string{listener: "team/a", stranger: "open"} {
		if got := p.hear(); got != `["pmessage" "*" "__keyspace@0__:`+key+`" "set"]` {
			t.Errorf("the first message is %s, want one of %s", got, key)
		}
	}
	other := dial(t, address)
	other.conversation([][2]string{{"SET other 1 EX 100000", "OK"}}) // it most often ends in the same second as ann's key

	manage(access.Request{Do: access.RemoveAccount, Name: "ann"})
	for _, p := range []*person{ann, listener} {
		if _, err := io.ReadAll(p.in); err != nil { // returns when the frontend has closed the connection
			t.Error(err)
		}
	}
	other.conversation([][2]string{{"GET open", "nil"}, {"GET other", `"1"`}})
}

func TestSubscriberIsDisconnectedWhenKeysAreHiddenOrRevealed(t *testing.T) {
	server := clienttest.Start(t)
	manage := func(request access.Request) { server.Manage(t, request) }
	token, hash := access.NewToken()
	manage(access.Request{Do: access.AddAccount, Name: "ann"})
	manage(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	address := start(t, server.FrontendHost(t, "redis", "read", "write", "feed"))
	give := access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"team.owner"}}
	for i, change := range []access.Request{
		{Do: access.AddSpace, Name: "team", Path: "/team"},
		give, {Do: access.ChangeAccount, Name: "ann", RemoveRoles: give.Roles}, give,
		{Do: access.RemoveSpace, Name: "team", Force: true},
	} {
		ann := dial(t, address)
		ann.conversation([][2]string{{"AUTH " + token, "OK"}, {"PSUBSCRIBE *", `["psubscribe" "*" 1]`}})
		manage(change)
		_, err := io.ReadAll(ann.in) // returns when the frontend has closed the connection
		if err != nil {
			t.Fatalf("change %d: %v", i, err)
		}
	}
}

// closingHost reports the end of each feed of a client.
type closingHost struct {
	sdk.Host
	closed chan struct{}
}

type closingFeed struct {
	sdk.Feed
	closed chan struct{}
}

func (h closingHost) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.FollowAs(ctx, who, want)
	return closingFeed{feed, h.closed}, err
}

func (f closingFeed) Close() error {
	f.closed <- struct{}{}
	return f.Feed.Close()
}

func TestFormerSubscriberOutlastsAChangeOfRights(t *testing.T) {
	server := clienttest.Start(t)
	addSpace := func(name string) { server.Manage(t, access.Request{Do: access.AddSpace, Name: name, Path: "/" + name}) }
	host := closingHost{server.Host(), make(chan struct{}, 2)}
	ann := dial(t, start(t, host))
	subscribe := [2]string{"PSUBSCRIBE *", `["psubscribe" "*" 1]`}
	ann.conversation([][2]string{subscribe, {"PUNSUBSCRIBE *", `["punsubscribe" "*" 0]`}})
	addSpace("red")
	<-host.closed
	ann.conversation([][2]string{{"GET a", "nil"}, subscribe})
	addSpace("blue")
	if _, err := io.ReadAll(ann.in); err != nil {
		t.Fatalf("the second subscription has no feed: %v", err)
	}
}
