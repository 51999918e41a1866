package core

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

var fredOfFile = sdk.Identity{Scheme: sdk.SchemeSASL, ID: "fred"}

// anyFileUser gives every name the password "file".
func anyFileUser(user, password string) []sdk.Identity {
	if password != "file" {
		return nil
	}
	return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: user}}
}

func mustLogIn(t *testing.T, n *Node, user, secret string) []sdk.Identity {
	t.Helper()
	who, err := n.LogIn(within(t), sdk.Credentials{User: user, Secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	return who
}

func TestGateRefusesAStrangerUntilItLogsIn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audited := make(chan *Audited, 100)
		n := openNode(t, Config{ID: "n1", FileUser: anyFileUser, Audit: func(a *Audited) { audited <- a }})
		login := sdk.Login{Require: sdk.Requirement{Schemes: []string{"sasl"}}}
		c := openClient(t, n, login)
		c.must(sdk.Op{Kind: sdk.OpPing})
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("eve:any")})
		c.ask(accountLogin("fred:guess"))
		for _, op := range []sdk.Op{
			get("/"), create("/early", ""), {Kind: sdk.OpWhoAmI}, {Kind: sdk.OpAddWatch, Path: "/"}, {Kind: sdk.OpSetWatches},
			{Kind: sdk.OpMultiRead, Ops: []sdk.Op{get("/")}},
		} {
			if code := c.ask(op).Code; code != sdk.CodeAuthRequired {
				t.Errorf("%v gives %v", op.Kind, code)
			}
		}
		refusals := 0
		for len(audited) > 0 {
			if a := <-audited; a.Op.Path == "/early" && a.Reply.Code == sdk.CodeAuthRequired {
				refusals++
			}
		}
		if refusals != 1 || !c.Info().Guarded {
			t.Errorf("the audit log has %d refusals, and the session is %+v", refusals, c.Info())
		}
		c.must(accountLogin("fred:file"))
		c.must(create("/early", ""))

		info := c.Info()
		login.SessionID, login.Password = info.ID, info.Password[:]
		if code := openClient(t, n, login).ask(get("/")).Code; code != sdk.CodeAuthRequired {
			t.Errorf("the next connection of the session gets %v", code)
		}
	})
}

// A reload comes between the check of a password or a provider's token, and the use of what that has proved.
func TestRevocationEndsALoginThatIsNotInUse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		expires := time.Now().Add(time.Hour)
		n := openNode(t, Config{
			ID: "n1", FileUser: anyFileUser, Super: []sdk.Identity{fredOfFile},
			VerifyToken: func(context.Context, string) (ProviderUser, error) {
				return ProviderUser{Name: "dex:eva", Expires: expires}, nil
			},
		})
		await(t, "the feature level", func() bool { return n.Level() == FeatureLevel })
		fred, eva, gina := mustLogIn(t, n, "fred", "file"), mustLogIn(t, n, "", "head.claims.signature"), mustLogIn(t, n, "gina", "file")
		n.Revoke([]sdk.Identity{fred[0], eva[0]})
		for _, who := range [][]sdk.Identity{fred, fred[1:], eva} {
			ctx := within(t)
			_, session := n.Open(ctx, sdk.Login{Identities: who})
			_, feed := n.FollowAs(ctx, who, sdk.Following{})
			_, snapshot := n.SnapshotAs(ctx, who, "/")
			_, rights := n.AwaitRights(ctx, who, 0)
			_, users := n.KeyUsers(ctx, "/etcd", who)
			for i, err := range []error{session, feed, snapshot, rights, users, n.MoveLeader(ctx, sdk.Operator{Identities: who}, "n1")} {
				if !errors.Is(err, sdk.ErrRevoked) {
					t.Errorf("call %d of %v gives %v", i, who, err)
				}
			}
			if left := n.Identities(who); len(left) > 0 {
				t.Errorf("%v is still %v", who, left)
			}
		}
		for _, who := range [][]sdk.Identity{gina, mustLogIn(t, n, "fred", "file"), mustLogIn(t, n, "", "head.claims.signature")} {
			openClient(t, n, sdk.Login{Identities: who}).must(get("/"))
		}
	})
}

// Other members would refuse a write that had the credential, because no account knows it.
func TestLocalCredentialStaysOutOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{FileUser: anyFileUser})
		n := c.nodes[1]
		withTeam(t, n)
		for path, fred := range map[string]*client{
			"/opened": openClient(t, n, sdk.Login{Identities: mustLogIn(t, n, "fred", "file")}), "/logged-in": loggedInWith(t, n, "fred:file"),
		} {
			fred.must(create(path, ""))
			if who := fred.must(sdk.Op{Kind: sdk.OpWhoAmI}).Result.Who; !slices.Equal(who, []sdk.Identity{fredOfFile}) {
				t.Errorf("the session has %v", who)
			}
		}
		c.agree()
	})
}
