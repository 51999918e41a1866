package core

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// doAs carries out a request of an account.
func (w *teams) doAs(account string, r access.Request) {
	w.t.Helper()
	if _, err := w.node.Access(within(w.t), sdk.Operator{Identities: w.login(account)}, r); err != nil {
		w.t.Fatalf("%s: %s %s: %v", account, r.Do, r.Name, err)
	}
}

func giveRoles(account string, roles ...string) access.Request {
	return access.Request{Do: access.ChangeAccount, Name: account, Roles: roles}
}

func TestGuestKeepsItsRulesOutsideSpaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(multiOf(create("/grove", ""), create(admit.RulesRoot, "")))
		w.as("nora").must(celRule("first", "/other/**", notBad))
		w.doAs("bill", giveRoles("nora", "blue.owner"))
		w.restart()
		nora := w.as("nora")
		nora.must(celRule("second", "/other/**", notBad))
		nora.must(celRule("blue:r", "/apps/blue/**", notBad))
		nora.must(deleteOf(admit.RulesRoot + "/first"))
		nora.lists(admit.RulesRoot, "blue:r", "second")

		w.do(giveRoles("nora", "blue.owner")) // an administrator makes her one of the team
		nora.gets(sdk.CodeNoAuth, deleteOf(admit.RulesRoot+"/second"))
	})
}

func TestGuestKeepsTheSpaceThatPaysForIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("ruby", giveRoles("nora", "red.owner"))
		for _, account := range []string{"ruby", "nora"} {
			w.doAs("bill", giveRoles(account, "blue.owner"))
			who := w.login(account)
			home := store.Get(w.node.store, func(s *fsm.State) *access.Space { return s.Accounts.HomeOf(who) })
			if home == nil || home.Name != "red" {
				t.Errorf("the home of %s is %+v", account, home)
			}
		}
	})
}

func TestGuestRolesLeaveRoomForOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("bill", giveRoles("nora", "blue.owner"))
		var roles []string
		for i := range access.MaxAccountRoles {
			roles = append(roles, fmt.Sprint("r", i))
			w.do(access.Request{Do: access.AddRole, Name: roles[i]})
		}
		w.do(giveRoles("nora", roles...))
		w.doAs("ruby", giveRoles("nora", "red.owner"))
		w.do(access.Request{Do: access.RemoveSpace, Name: "blue"})
		if _, err := w.try(giveRoles("nora", "rulers")); err == nil {
			t.Error("the account has passed its limit")
		}
	})
}

func TestOwnerAdmitsNoUserOfAProvider(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", VerifyToken: func(context.Context, string) (ProviderUser, error) {
			return ProviderUser{Name: "dex:eva", Expires: time.Now().Add(time.Hour), OnlyIfNamed: true}, nil
		}})
		logIn := func(want error) {
			t.Helper()
			if _, err := w.node.LogIn(within(t), sdk.Credentials{Secret: "head.claims.signature"}); !errors.Is(err, want) {
				t.Errorf("the login gets %v, want %v", err, want)
			}
		}
		acl := append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "dex:eva"}})
		ruby := w.as("ruby")
		for _, op := range []sdk.Op{create("/apps/red/a", ""), celRule("red:r", "/apps/red/x", notBad)} {
			op.ACL = acl
			ruby.must(op)
		}
		ruby.newLease(acl...)
		logIn(sdk.ErrWrongLogin)

		for _, path := range []string{"/first", "/second"} {
			w.root.must(sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl})
			logIn(nil)
		}
		w.root.must(deleteOf("/first"))
		logIn(nil)
		w.do(access.Request{Do: access.AddSpace, Name: "second", Path: "/second"})
		logIn(sdk.ErrWrongLogin)
	})
}

func TestOwnerSpoilsNoOpenLeaseOfAnother(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		bill := w.as("bill")
		bill.gets(sdk.CodeNoAuth, leasedPut("/apps/blue/a", w.as("ruby").newLease()))
		lease := w.as("ruby").newLease(sdk.OpenACL()...)
		bill.must(leasedPut("/apps/blue/a", lease))
		w.as("nora").gets(sdk.CodeNoAuth, endOfLease(lease))
		w.as("ruby").must(endOfLease(lease))
		bill.lists("/apps/blue")

		// A team can join the lease of a client without an account, and no stranger ends its lock then.
		for _, user := range []*client{w.as(""), openClient(t, w.node, loginBy("x509", "CN=jobs"))} {
			lease = user.newLease(sdk.OpenACL()...)
			bill.must(leasedPut("/apps/blue/lock", lease))
			user.gets(sdk.CodeNoAuth, endOfLease(lease))
		}
	})
}

func TestLostRoleLeavesALeaseToItsUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.doAs("bill", giveRoles("ruby", "blue.owner"))
		ruby := w.as("ruby")
		both, onlyBlue := ruby.newLease(sdk.OpenACL()...), ruby.newLease()
		ruby.must(multiOf(leasedPut("/apps/red/a", both), leasedPut("/apps/blue/a", both), leasedPut("/apps/blue/b", onlyBlue)))
		w.doAs("bill", access.Request{Do: access.ChangeAccount, Name: "ruby", RemoveRoles: []string{"blue.owner"}})

		ruby.gets(sdk.CodeNoAuth, endOfLease(onlyBlue))
		w.as("bill").gets(sdk.CodeNoAuth, endOfLease(both))
		w.as("ruby", grantOf("/apps/red", sdk.PermAll)).gets(sdk.CodeNoAuth, endOfLease(both))
		ruby.must(endOfLease(both))
		ruby.lists("/apps/red")
	})
}
