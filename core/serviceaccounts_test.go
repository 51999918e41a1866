package core

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// newService adds a service account to the space of withTeam, and returns its token and the login that the token proves.
func newService(t *testing.T, n *Node, name string) (string, sdk.Login) {
	t.Helper()
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: name, Service: true, Roles: []string{"team.owner"}})
	token, _ := newTokenOf(t, n, name, access.Request{})
	who, err := n.LogIn(within(t), sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	return token, sdk.Login{Identities: who}
}

func TestServiceAccountsShareLimitsButKeepTheirOwnLeases(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20), MaxUserSessions: 2})
		withTeam(t, n)
		token, _ := newService(t, n, "team.web")
		_, jobs := newService(t, n, "team.jobs")
		web := loggedInWith(t, n, token)
		web.must(ephemeralAt("/team/lock"))
		lease := web.must(dayLease("team.web")).Result.Attributes.Lease
		web.must(sdk.Op{Kind: sdk.OpPut, Path: "/team/instance", Data: []byte{}, Lease: lease})
		reason := leakLeases(t, n, jobs, 50)
		if code := web.ask(dayLease("team.web")).Code; code != sdk.CodeQuotaExceeded || !strings.Contains(reason, "leases of team.*") {
			t.Errorf("one account hears %q, and the other %v", reason, code)
		}
		awaitClaims()
		if code := openClient(t, n, sdk.Login{}).ask(accountLogin(token)).Code; code != sdk.CodeQuotaExceeded {
			t.Errorf("the third session of the service accounts: %v", code)
		}
		loggedInWith(t, n, "ann:first").must(dayLease("ann"))
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil || restored.Holdings.Of("team.*") != heldBy(n, "team.*") || restored.Holdings.UserOfLease(lease) != "team.web" {
			t.Errorf("the snapshot has other users, or the error %v", err)
		}

		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "team.jobs"})
		if held := heldBy(n, "team.*"); held.Leases != 1 || !hasNode(n, "/team/instance") {
			t.Errorf("after the removal of one account, the other has %+v", held)
		}
		mustAccess(t, n, access.Request{Do: access.RemoveSpace, Name: "team", Force: true})
		awaitClaims()
		if hasNode(n, "/team/instance") || hasNode(n, "/team/lock") {
			t.Error("a lease or a session has outlived the space")
		}
	})
}

func TestServiceAccountInAClusterWithFileUsersAndASharedStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", HasFileUser: func(name string) bool { return name == "team.old" }})
		withTeam(t, n)
		ann := loggedInWith(t, n, "ann:first")
		if reply := ann.manage(access.Request{Do: access.AddAccount, Name: "team.old", Service: true}); reply.Code != sdk.CodeNodeExists {
			t.Errorf("the name of a file's user: %+v", reply)
		}
		_, web := newService(t, n, "team.web")
		_, err := n.StreamOf(within(t), web.Identities, true)
		streams := ann.manage(access.Request{Do: access.ListStreams}).Streams
		if err != nil || len(streams) != 1 || !slices.Equal(streams[0].Paths, []string{"/team"}) {
			t.Errorf("the owner sees the streams %+v; the error is %v", streams, err)
		}
	})
}
