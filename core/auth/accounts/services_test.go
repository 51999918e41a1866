package accounts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func addService(name string, roles ...string) access.Request {
	return access.Request{Do: access.AddAccount, Name: name, Service: true, Roles: roles, Password: hash}
}

// newServiceStory begins after ann has added the service account a.web, which reads /a.
func newServiceStory(t *testing.T) *story {
	s := newStreamStory(t)
	s.must(s.as("ann"), access.Request{Do: access.AddRole, Name: "a.reader", Grants: grant("/a")})
	s.must(s.as("ann"), addService("a.web", "a.reader"))
	return s
}

func TestServiceAccountOutlivesItsCreatorAndEndsWithItsSpace(t *testing.T) {
	s := newServiceStory(t)
	worker, oldPassword := s.token(s.as("ann"), access.Request{Name: "a.web"}), s.as("a.web")
	s.must(worker, addOwnStream)
	s.must(super, access.Request{Do: access.RemoveAccount, Name: "ann"})
	if stream := s.onlyStreamReads("/a"); s.table.AllRights(stream.Reader).At("/public") != 0 {
		t.Error("the stream reads outside the space")
	}

	pat := s.byProvider("secret", "a.owner")
	s.must(pat, access.Request{Do: access.ChangeAccount, Name: "a.web", Password: hash, KeepOld: 60_000})
	tokens := s.must(pat, access.Request{Do: access.ListTokens, Name: "a.web"}).Tokens
	if !s.table.Valid(worker) || !s.table.Valid(oldPassword) || len(StreamOf(s.table, pat).Visible) != 1 {
		t.Error("a secret has ended, or the next owner does not see the stream")
	}
	next := s.token(pat, access.Request{Name: "a.web"})
	s.must(pat, access.Request{Do: access.RevokeToken, Name: tokens[0].ID})
	s.must(pat, access.Request{Do: access.RemoveRole, Name: "a.reader"})
	listed := s.must(pat, access.Request{Do: access.ListAccounts}).Accounts
	if len(listed) != 1 || listed[0].Space != "a" || len(listed[0].Passwords) != 2 || s.table.Valid(worker) {
		t.Errorf("the old token works, or the owner sees %+v", listed)
	}
	if !InTeam(s.table, next) || s.table.HomeOf(next) == nil {
		t.Error("without a role, the account no longer counts for its space")
	}

	warning := s.must(super, access.Request{Do: access.RemoveSpace, Name: "a"}).Warning
	if s.table.Valid(next) || CountStreams(s.table) != 0 || !strings.Contains(warning, "a.web") {
		t.Errorf("the token or the stream has outlived the space, or the warning is %q", warning)
	}
}

func TestOwnerManagesOnlyItsServiceAccounts(t *testing.T) {
	s := newServiceStory(t)
	ann, ben := s.as("ann"), s.as("ben")
	s.must(super, access.Request{Do: access.AddAccount, Name: "a.person", Roles: []string{"a.reader"}})
	s.must(ann, addService("a.ci", "a.owner"))
	limited := s.token(ann, access.Request{Limit: &access.Limit{Grants: grant("/")}})
	for _, do := range []access.Action{access.ChangeAccount, access.RemoveAccount, access.AddToken, access.ListTokens, access.SetStream} {
		s.fails(ann, access.Request{Do: do, Name: "a.person", Password: hash}, "admin")
		s.fails(ben, access.Request{Do: do, Name: "a.web", Password: hash}, "admin")
		s.fails(s.as("a.web"), access.Request{Do: do, Name: "a.ci", Password: hash}, "admin")
	}
	s.fails(limited, addService("a.new"), "with a limit")
	s.fails(limited, access.Request{Do: access.AddToken, Name: "a.web"}, "admin")
	s.fails(s.token(ann, access.Request{Name: "a.ci"}), access.Request{Do: access.AddToken, Name: "a.ci"}, "token of a service account")
	s.fails(ben, addService("a.new"), "needs the role a.owner")
	s.fails(ann, addService("a.new", "admin"), "only roles of the space a")
	for _, who := range [][]sdk.Identity{ann, ben, super} {
		s.fails(who, access.Request{Do: access.ChangeAccount, Name: "a.web", Roles: []string{"b.owner"}}, "only roles of the space a")
	}
	s.fails(ann, access.Request{Do: access.ChangeAccount, Name: "a.web", Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=b"}}}, "admin")
	s.fails(ann, setStream("a.web", "/"), "outside /a")
	s.fails(s.token(ann, access.Request{Name: "a.web", Limit: &access.Limit{Grants: grant("/public")}}), setStream(""), "outside /a")
}

func TestServiceAccountTakesNoNameOfAnotherUser(t *testing.T) {
	s := newServiceStory(t)
	acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: identityOf("a.named")}}
	s.at.Nodes.Write(s.at.Stamp, tree.Actor{Identities: super}, &sdk.Op{Kind: sdk.OpCreate, Path: "/private", ACL: acl}, nil)
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "carl", Identities: []sdk.Identity{identityOf("a.linked")}})
	s.must([]sdk.Identity{access.KeysFrontend("/etcd")}, access.Request{Do: access.AddAccount, Keys: "/etcd", Name: "etcd/a.keys"})
	for name, text := range map[string]string{
		"web": "SPACE.NAME", "a.x/y": "SPACE.NAME", "a.": "characters", "a.*": "characters", "a.x@REALM": "characters", "a.x:y": "colon",
		"a.web": "exists", "a.named": "an ACL", "a.linked": "logs in to", "a.keys": "etcd user",
	} {
		s.fails(s.as("ann"), addService(name), text)
	}
	s.must(super, addService("a.named"))
	s.fails(super, addService("c.web"), "no space")
	if sdk.IsSuper(s.table.Complete(s.as("a.web"), func(id sdk.Identity) bool { return id == identityOf("a.web") })) {
		t.Error("auth.super makes a service account a superuser")
	}
	s.at.Level = feature.Level(feature.ServiceAccounts) - 1
	s.fails(super, addService("a.early"), "need feature level 7")
}

func TestServiceAccountsShareTheLimitsOfOneUser(t *testing.T) {
	s := newStreamStory(t)
	ann, name := s.as("ann"), func(i int) string { return fmt.Sprint("a.", i%maxServiceAccounts) }
	for i := range maxServiceAccounts {
		s.must(ann, addService(name(i)))
	}
	for i := range access.MaxAccountStreams {
		s.must(s.as(name(i)), addOwnStream)
	}
	for i := range access.MaxAccountTokens {
		if user := access.UserOf(s.token(ann, access.Request{Name: name(i)})); user != "a.*" {
			t.Fatalf("a token counts against %q", user)
		}
	}
	s.restartAfter(0)
	s.fails(ann, addService("a.more"), "has 100 service accounts")
	s.fails(s.as("a.99"), addOwnStream, "a.* has 16 streams")
	s.fails(ann, access.Request{Do: access.AddToken, Name: "a.99", TokenHash: access.HashToken("more")}, "a.* has 1000 tokens")
	if got := SharesOf(s.table).Tokens; !slices.Equal(got, []Share{{"a.*", 1000, 1000}}) {
		t.Errorf("the shares of tokens are %v", got)
	}
	s.must(s.as("ben"), addService("b.web"))
	s.must(s.token(s.as("ben"), access.Request{Name: "b.web"}), addOwnStream)

	s.must(ann, access.Request{Do: access.RemoveAccount, Name: "a.0"})
	s.must(ann, addService("a.more"))
	s.must(s.token(ann, access.Request{Name: "a.more"}), addOwnStream)
}

func (s *story) review(who []sdk.Identity, do access.Action, name string) access.Effects {
	s.Helper()
	return *s.must(who, access.Request{Do: access.Review, Operation: string(do), Name: name}).Effects
}

func TestRemovalOfASpaceDeletesOnlyWhatItsReviewHasNamed(t *testing.T) {
	s := newServiceStory(t)
	s.must(super, access.Request{Do: access.AddRole, Name: "ops", Grants: grant("/a/logs")})
	s.must(s.token(s.as("ann"), access.Request{Name: "a.web", Comment: "printer"}), addOwnStream)
	s.fails(s.as("ann"), access.Request{Do: access.Review, Operation: string(access.RemoveSpace), Name: "a"}, "needs the role admin")
	s.fails(s.as("ben"), access.Request{Do: access.Review, Operation: string(access.ChangeAccount), Name: "a.web"}, "there is no account")
	seen := s.review(super, access.RemoveSpace, "a")
	got := fmt.Sprint(seen.Accounts, seen.Roles, seen.Holders, seen.NarrowedRoles, len(seen.Tokens), len(seen.Streams))
	if want := "[a.web] [a.owner a.reader] [ann] [ops] 1 1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if seen.Guard != "bbf9e5dfbf82bc700846079ce6850559" {
		t.Errorf("the guard is %s, so the logs of earlier releases give another result", seen.Guard)
	}

	s.token(s.as("ann"), access.Request{Name: "a.web"})
	s.fails(super, access.Request{Do: access.RemoveSpace, Name: "a", Guard: seen.Guard}, "has changed meanwhile")
	seen = s.review(super, access.RemoveSpace, "a")
	s.token(s.as("a.web"), access.Request{Bound: true}) // a service that logs in must not prevent the removal
	s.must(super, access.Request{Do: access.RemoveSpace, Name: "a", Guard: seen.Guard})
}

func TestReviewOfASpaceNamesAndGuardsItsModules(t *testing.T) {
	s := newServiceStory(t)
	seen := s.review(super, access.RemoveSpace, "a")
	for _, path := range []string{sdk.GroveRoot, modulesRoot, modulesRoot + "/a:check", modulesRoot + "/b:check"} {
		s.at.Nodes.Write(s.at.Stamp, tree.Actor{Identities: super}, &sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}, nil)
	}
	if got := fmt.Sprint(s.review(super, access.RemoveSpace, "a").Modules); got != "[/grove/modules/a:check]" {
		t.Errorf("the review names the modules %s", got)
	}
	s.fails(super, access.Request{Do: access.RemoveSpace, Name: "a", Guard: seen.Guard}, "has changed meanwhile")
}

func TestGuardedChangeKeepsTheChangeOfAColleague(t *testing.T) {
	for _, change := range []access.Request{
		{Do: access.ChangeSpace, Name: "a", Weight: new(int64(7))},
		{Do: access.ChangeRole, Name: "a.reader", Grants: grant("/a/more")},
		{Do: access.ChangeAccount, Name: "a.web", Password: hash},
	} {
		s := newServiceStory(t)
		change.Guard = s.review(super, change.Do, change.Name).Guard
		s.must(super, change)
		s.fails(super, change, "has changed meanwhile")
		s.at.Level = 7 // replay ignores the guard
		s.must(super, change)
	}
}
