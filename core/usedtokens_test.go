package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func useToken(t *testing.T, n *Node, token string) []sdk.Identity {
	t.Helper()
	who, err := n.LogIn(within(t), sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	return who
}

func TestOnlyLongLivedTokensInUseCountAsExpiring(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const day = 24 * time.Hour
		clock := new(wallClock)
		n := openNode(t, Config{ID: "n1", Now: clock.now})
		withTeam(t, n) // nobody uses its token
		add := func(comment string, ttl time.Duration) string {
			token, _ := newTokenOf(t, n, "ben", access.Request{Comment: comment, TTL: ttl.Milliseconds()})
			return token
		}
		expect := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, k := range ExpiringTokens(n) {
				got = append(got, k.Comment)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", when, got, want)
			}
		}
		session := loggedInWith(t, n, add("session", 30*day))
		feed, err := n.FollowAs(t.Context(), useToken(t, n, add("feed", 30*day)), sdk.Following{From: n.store.Zxid()})
		if err != nil {
			t.Fatal(err)
		}
		nightly, login := add("nightly", 30*day), add(access.LoginComment+"host", 30*day)
		useToken(t, n, add("used once", 30*day))
		loggedInWith(t, n, add("short", day))
		clock.set(23 * time.Hour)
		expect("at the end of a short token")
		clock.set(22 * day)
		expect("before the last quarter")

		clock.set(23 * day)
		useToken(t, n, nightly)
		useToken(t, n, login)
		clock.set(24 * day)
		expect("in the last quarter", "feed", "nightly", "session")

		session.must(accountLogin(add("session", 30*day)))
		clock.set(24*day + 3*time.Minute)
		expect("after the rotation of one token", "feed", "nightly")
		add("feed", 30*day)
		add("nightly", 30*day)
		expect("after the rotation of all tokens", "feed")
		_ = feed.Close()
		clock.set(24*day + 6*time.Minute)
		expect("after the last client has left")

		clock.set(26 * day)
		useToken(t, n, nightly)
		for i := range 62 {
			clock.set(26*day + time.Duration(i)*time.Minute)
			useToken(t, n, login)
		}
		expect("with a forgotten job, and a service on a person's login", "login at host", "nightly")
	})
}

func TestRemovalNamesUsedTokensAndConsumers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Consumers: func(_ context.Context, streams []int64) ([]string, bool) {
			return []string{fmt.Sprint("labels", streams)}, true
		}})
		n := c.nodes[0]
		withTeam(t, n) // nobody uses its token
		token, id := newTokenOf(t, n, "ben", access.Request{Comment: "printer"})
		loggedInWith(t, c.nodes[2], token)
		const consumers = "deleted NATS consumers and their offsets: labels[%d]"

		stream := mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"}).Streams[0].ID
		got := mustAccess(t, n, access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream)}).Warning
		if got != fmt.Sprintf(consumers, stream) {
			t.Errorf("the removal of a stream warns %q", got)
		}
		stream = mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"}).Streams[0].ID
		got = mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben"}).Warning
		if got != fmt.Sprintf(`revoked tokens that were in use: %s of ben ("printer"); `+consumers, id, stream) {
			t.Errorf("the removal of an account warns %q", got)
		}
		got = mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ann"}).Warning
		if got != "no user account owns the space team now: run 'grove user grant USER team.owner' as an administrator" {
			t.Errorf("the removal of an unused account warns %q", got)
		}

		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "team.web", Service: true, Roles: []string{"team.reader"}})
		token, id = newTokenOf(t, n, "team.web", access.Request{})
		useToken(t, c.nodes[1], token)
		stream = mustAccess(t, n, access.Request{Do: access.SetStream, Name: "team.web"}).Streams[0].ID
		got = mustAccess(t, n, access.Request{Do: access.RemoveSpace, Name: "team"}).Warning
		if !strings.HasSuffix(got, fmt.Sprintf("in use: %s of team.web; "+consumers, id, stream)) {
			t.Errorf("the removal of a space warns %q", got)
		}
	})
}

func TestRemovalSucceedsWhileAMemberAndNATSAreDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Consumers: func(ctx context.Context, _ []int64) ([]string, bool) {
			<-ctx.Done()
			return nil, false
		}})
		leader, followers := c.leader()
		n, down := c.nodes[leader], c.nodes[followers[0]]
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"})
		if err := down.Close(); err != nil {
			t.Fatal(err)
		}
		got := mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben"}).Warning
		if !strings.Contains(got, "may have been in use at "+down.cfg.ID+", which") || !strings.Contains(got, "could not list") {
			t.Errorf("the removal warns %q", got)
		}
	})
}
