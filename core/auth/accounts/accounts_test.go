package accounts

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var (
	super = []sdk.Identity{sdk.Super}
	hash  = &access.Password{Hash: "$argon2id$v=19$m=7168,t=5,p=1$" + strings.Repeat("A", 22) + "$" + strings.Repeat("A", 43)}
)

func noSuper(sdk.Identity) bool { return false }

// story applies changes to a table, each a second after the last.
type story struct {
	*testing.T
	table *Table
	at    Place
}

// newStory begins with the administrator root, the spaces a and b, their owners ann and ben, and carl without a role.
func newStory(t *testing.T) *story {
	s := &story{T: t, table: New(), at: Place{Nodes: tree.New()}}
	for _, name := range []string{"a", "b"} {
		s.must(super, access.Request{Do: access.AddSpace, Name: name, Path: "/" + name})
	}
	for _, a := range [][]string{{"root", "admin"}, {"ann", "a.owner"}, {"ben", "b.owner"}, {"carl"}} {
		s.must(super, access.Request{Do: access.AddAccount, Name: a[0], Roles: a[1:], Password: hash})
	}
	return s
}

func (s *story) apply(who []sdk.Identity, change Change) access.Reply {
	s.at.Zxid, s.at.Time = s.at.Zxid+1, s.at.Time+1000
	return s.table.Apply(s.at, who, change.Encode()).Reply
}

func (s *story) do(who []sdk.Identity, r access.Request) access.Reply {
	if r.Do.Reads() {
		return s.table.Answer(s.at.Nodes, who, &r, Server{IsSuper: noSuper, WhyRefused: func([]sdk.Identity, *sdk.Op) string { return "" }})
	}
	return s.apply(who, Change{Request: &r})
}

func (s *story) must(who []sdk.Identity, r access.Request) access.Reply {
	s.Helper()
	reply := s.do(who, r)
	if reply.Error != "" {
		s.Fatalf("%s %s: %s", r.Do, r.Name, reply.Error)
	}
	return reply
}

// fails checks that a request is refused with a text, and changes nothing.
func (s *story) fails(who []sdk.Identity, r access.Request, text string) {
	s.Helper()
	before := s.saved()
	if reply := s.do(who, r); !strings.Contains(reply.Error, text) || reply.Code == sdk.OK || !bytes.Equal(before, s.saved()) {
		s.Errorf("%s %s: got %q, want %q and no change", r.Do, r.Name, reply.Error, text)
	}
}

func (s *story) saved() []byte {
	var out bytes.Buffer
	if err := s.table.Capture().Save(&out); err != nil {
		s.Fatal(err)
	}
	return out.Bytes()
}

// as returns the identities of a user who has logged in with the current password.
func (s *story) as(name string) []sdk.Identity {
	passwords, _ := s.table.Passwords(name)
	return s.table.Complete(Proves(passwords[0].Credential), noSuper)
}

// token adds a token, and returns the identities of its client.
func (s *story) token(who []sdk.Identity, r access.Request) []sdk.Identity {
	s.Helper()
	r.Do, r.TokenHash = access.AddToken, access.HashToken(fmt.Sprint(s.at.Zxid))
	s.must(who, r)
	_, credential := s.table.FindToken(r.TokenHash)
	return s.table.Complete(Proves(credential), noSuper)
}

func grant(path string) []access.Grant {
	return []access.Grant{{Path: path, Perms: access.Perms(sdk.PermRead)}}
}

func TestOwnerManagesOnlyItsSpace(t *testing.T) {
	s := newStory(t)
	ann := s.as("ann")
	s.must(ann, access.Request{Do: access.AddRole, Name: "a.reader", Grants: grant("/a/app")})
	s.must(ann, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"a.reader"}})
	s.must(s.as("ben"), access.Request{Do: access.AddRole, Name: "b.secret"})
	for text, requests := range map[string][]access.Request{
		"is outside /a":       {{Do: access.ChangeRole, Name: "a.reader", Grants: grant("/")}, {Do: access.AddRole, Name: "a.x", Grants: grant("/ab")}},
		"rights of operators": {{Do: access.ChangeRole, Name: "a.reader", Rights: []access.Right{access.RightBackup}}},
		"is built in":         {{Do: access.ChangeRole, Name: "a.owner"}, {Do: access.RemoveRole, Name: "a.owner"}},
		"the role b.owner":    {{Do: access.RemoveRole, Name: "b.secret"}, {Do: access.ChangeAccount, Name: "ann", Roles: []string{"b.owner"}}},
		"there is no":         {{Do: access.ListRoles, Name: "b.secret"}, {Do: access.ListSpaces, Name: "b"}, {Do: access.ListAccounts, Name: "carl"}},
		"the role admin": {
			{Do: access.ChangeAccount, Name: "ann", Roles: []string{"admin"}}, {Do: access.AddRole, Name: "global"},
			{Do: access.ChangeAccount, Name: "ben", Roles: []string{"a.reader"}, Password: hash}, {Do: access.AddToken, Name: "ben"},
			{Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=ben"}}},
			{Do: access.ChangeSpace, Name: "a"}, {Do: access.AddAccount, Name: "new"}, {Do: access.ListTokens, Name: "ben"},
			{Do: access.Can, Name: "ben", Operation: "read", Path: "/b"},
		},
	} {
		for _, r := range requests {
			s.fails(ann, r, text)
		}
	}
	seen := s.must(ann, access.Request{Do: access.ListAccounts}).Accounts
	if len(seen) != 2 || !reflect.DeepEqual(seen[1], access.Account{Name: "ben", Roles: []string{"a.reader"}}) {
		t.Errorf("the owner sees %+v", seen)
	}

	// A later space of the same name begins without members.
	s.must(super, access.Request{Do: access.RemoveSpace, Name: "a"})
	s.must(super, access.Request{Do: access.AddSpace, Name: "a", Path: "/a"})
	for _, who := range [][]sdk.Identity{ann, s.as("ben")} {
		if most, _ := s.table.Rights(who, "/a/app"); most != 0 {
			t.Errorf("%v still has %v", who, most)
		}
	}
}

func TestLastAdministratorStays(t *testing.T) {
	s := newStory(t)
	root := s.as("root")
	s.must(root, access.Request{Do: access.AddAccount, Name: "mute", Roles: []string{"admin"}, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=typo"}}})
	for _, r := range []access.Request{
		{Do: access.RemoveAccount}, {Do: access.ChangeAccount, RemoveRoles: []string{"admin"}}, {Do: access.ChangeAccount, NoPassword: true},
		{Do: access.ChangeAccount, NoPassword: true, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=rooot"}}},
	} {
		r.Name = "root"
		s.fails(root, r, "the last administrator")
	}
	s.must(root, access.Request{Do: access.ChangeAccount, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=unused"}}})
	s.fails(root, access.Request{Do: access.ChangeAccount, NoPassword: true}, "the last administrator")
	s.fails(root, access.Request{Do: access.RemoveRole, Name: "admin"}, "built in")

	// Two administrators remove each other at the same time. The second request finds its login gone.
	s.must(root, access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"admin"}})
	ann := s.as("ann")
	s.must(ann, access.Request{Do: access.ChangeAccount, Name: "root", RemoveRoles: []string{"admin"}})
	s.fails(root, access.Request{Do: access.RemoveAccount, Name: "ann"}, "revoked")

	s.must(super, access.Request{Do: access.RemoveAccount, Name: "ann"}) // auth.super still gets in
	s.fails(super, access.Request{Do: access.AddAccount, Name: "first", First: true}, "its first account already")
}

func TestTokenCannotOutlastItself(t *testing.T) {
	s := newStory(t)
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{{Scheme: "sasl", ID: "ann"}}})
	free, bound := s.token(s.as("ann"), access.Request{TTL: 20_000}), s.token(s.as("ann"), access.Request{Bound: true})
	s.fails(free, access.Request{Do: access.AddToken, TokenHash: access.HashToken("other")}, "a token cannot make tokens")
	s.fails(free, access.Request{Do: access.ChangeAccount, Password: hash}, "a token cannot change passwords")
	s.must(s.as("ann"), access.Request{Do: access.ChangeAccount, Password: hash})
	if s.apply(nil, Change{Expire: true}); !s.table.Valid(free) || s.table.Valid(bound) {
		t.Errorf("after a new password, the token holds: %v, and the bound one: %v", s.table.Valid(free), s.table.Valid(bound))
	}
	s.at.Time = s.table.schedule.suspend - 1000
	if s.apply(nil, Change{Expire: true}); s.table.Valid(free) {
		t.Error("the token has not expired")
	}

	first := s.token(s.as("ann"), access.Request{Bound: true})
	for range access.MaxAccountTokens {
		s.token(s.as("ann"), access.Request{Bound: true})
	}
	if count := s.table.Counts().Tokens; count != access.MaxAccountTokens || s.table.Valid(first) {
		t.Errorf("%d tokens, and the oldest holds: %v", count, s.table.Valid(first))
	}
}

func TestReplacedPasswordCannotKeepTheAccount(t *testing.T) {
	s := newStory(t)
	for _, name := range []string{"ann", "root"} {
		old := s.as(name)
		s.must(old, access.Request{Do: access.ChangeAccount, Password: hash, KeepOld: 60_000})
		s.fails(old, access.Request{Do: access.ChangeAccount, Password: hash}, "log in with the new one")
		s.fails(old, access.Request{Do: access.AddToken, TokenHash: access.HashToken(name)}, "log in with the new one")
		bound := s.token(old, access.Request{Bound: true}) // which ends with it
		s.fails(bound, access.Request{Do: access.ChangeAccount, Password: hash}, "log in with the new one")
		s.token(s.as(name), access.Request{})
	}
}

func TestOwnerCannotMakeItsSpaceTheHomeOfAnother(t *testing.T) {
	s := newStory(t)
	ben := s.as("ben")
	limited := s.token(ben, access.Request{Limit: &access.Limit{Grants: []access.Grant{{Path: "/b/x", Perms: access.Perms(sdk.PermWrite)}}}})
	s.must(s.as("ann"), access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"a.owner"}})
	if home, ofToken := s.table.HomeOf(ben), s.table.HomeOf(limited); home != nil || ofToken == nil || ofToken.Name != "b" {
		t.Errorf("the home is %v, and that of the token %v", home, ofToken)
	}
}

func TestGrantOnTheRootIsNoRightOfOperators(t *testing.T) {
	s := newStory(t)
	forData := s.token(s.as("root"), access.Request{Limit: &access.Limit{Grants: []access.Grant{{Path: "/", Perms: access.Perms(sdk.PermAll)}}}})
	for _, path := range []string{membersPath, rulesRoot, rulesRoot + "/rule", modulesRoot + "/module"} {
		if most, _ := s.table.Rights(forData, path); most != sdk.PermRead {
			t.Errorf("%s: the token has %v", path, access.Perms(most))
		}
	}
}

func TestGrantsOfASpaceAreLimited(t *testing.T) {
	s := newStory(t)
	var grants []access.Grant
	for i := range access.MaxSpaceGrants / 4 {
		grants = append(grants, grant(fmt.Sprint("/a/", i))...)
	}
	for i := range 3 {
		s.must(s.as("ann"), access.Request{Do: access.AddRole, Name: fmt.Sprint("a.r", i), Grants: grants})
	}
	s.fails(s.as("ann"), access.Request{Do: access.AddRole, Name: "a.last", Grants: grants}, "grants together") // the owner role has one
	s.must(s.as("ann"), access.Request{Do: access.ChangeRole, Name: "a.r0", Grants: grants})
}

func TestBadRequestsNameTheirCause(t *testing.T) {
	s := newStory(t)
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ben", Identities: []sdk.Identity{{Scheme: "sasl", ID: "dora"}}})
	for text, r := range map[string]access.Request{
		"exists already":              {Do: access.AddAccount, Name: "ann"},
		"a colon":                     {Do: access.AddAccount, Name: "a:b"},
		"logs in to the account ben":  {Do: access.AddAccount, Name: "dora"},
		"identity of another account": {Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{{Scheme: "sasl", ID: "root"}}},
		"only x509:SUBJECT":           {Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{{Scheme: "digest", ID: "::1"}}},
		`no role "nothing"`:           {Do: access.ChangeAccount, Name: "ann", Password: hash, Roles: []string{"nothing"}},
		"no hash":                     {Do: access.ChangeAccount, Name: "ann", Password: &access.Password{Hash: "secret"}},
		"it has no space":             {Do: access.AddRole, Name: "r", Grants: grant("/elsewhere")},
		"is a pattern":                {Do: access.AddRole, Name: "r", Grants: grant("/a/**")},
		"is no right":                 {Do: access.AddRole, Name: "r", Rights: []access.Right{"all"}},
		`no space "c"`:                {Do: access.AddRole, Name: "c.r"},
		"cannot nest":                 {Do: access.AddSpace, Name: "c", Path: "/a/c"},
		"a node of its own":           {Do: access.AddSpace, Name: "c", Path: "/grove/c"},
		"the weight":                  {Do: access.ChangeSpace, Name: "a", Weight: new(int64(0))},
		"only as its limit":           {Do: access.AddToken, Name: "ann", TokenHash: access.HashToken(""), Grants: grant("/a")},
		"is no operation":             {Do: access.Can, Name: "ann", Operation: "fly"},
		"is no change":                {Do: "fly"},
	} {
		s.fails(super, r, text)
	}
}

func TestListComesInPages(t *testing.T) {
	s := newStory(t)
	for i := range 1500 {
		s.must(super, access.Request{Do: access.AddAccount, Name: fmt.Sprintf("%0200d", i)})
	}
	first := s.must(super, access.Request{Do: access.ListAccounts})
	second := s.must(super, access.Request{Do: access.ListAccounts, After: first.Next})
	if len(first.Accounts)+len(second.Accounts) != 1504 || first.Next == "" || second.Next != "" {
		t.Errorf("pages of %d and %d accounts", len(first.Accounts), len(second.Accounts))
	}
}

// Members compare digests of these bytes, so they may change only with a feature level, whichever Go has built a member.
func TestSavedTableIsStableAndLoads(t *testing.T) {
	s := newStory(t)
	s.must(super, access.Request{Do: access.AddSpace, Name: "odd", Path: "/<é& \"\\>", MaxNodes: new(int64(7))})
	s.must(super, access.Request{Do: access.AddRole, Name: "ops", Grants: grant("/"), Rights: access.AllRights()})
	s.must(super, access.Request{
		Do: access.ChangeAccount, Name: "ann", Password: hash, KeepOld: 9000, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=安"}},
	})
	s.token(s.as("ann"), access.Request{Bound: true, Comment: "😀", Limit: &access.Limit{Grants: grant("/a")}})
	s.apply(nil, Change{External: &External{Name: "dex:eva", Hash: access.HashToken("eva"), Roles: []string{"ops"}, Expires: 99_000}})
	s.must(super, access.Request{Do: access.RevokeToken, Name: access.TokenID(access.HashToken("eva"))})
	s.must(super, access.Request{Do: access.RemoveSpace, Name: "b"})

	saved := s.saved()
	if sum := fmt.Sprintf("%x", sha256.Sum256(saved)); sum != "f96544698765e377219c0196f1e10782e138eb38b90529835b5227576bf4470c" {
		t.Errorf("the saved table has the hash %s:\n%q", sum, saved)
	}
	rest := bytes.NewReader(append(saved, "rest"...))
	loaded, err := Load(rest)
	if err != nil || rest.Len() != 4 {
		t.Fatalf("%v, with %d bytes left", err, rest.Len())
	}
	sameLogin := func(a, b credential) bool {
		return a.account == b.account && a.old == b.old && reflect.DeepEqual(a.token, b.token)
	}
	if !maps.EqualFunc(loaded.credentials, s.table.credentials, sameLogin) || !reflect.DeepEqual(loaded.links, s.table.links) ||
		loaded.Counts() != s.table.Counts() || loaded.Schedule() != s.table.Schedule() {
		t.Errorf("loaded %+v\nwant   %+v", loaded, s.table)
	}
	if s.table = loaded; !bytes.Equal(s.saved(), saved) {
		t.Errorf("saved again: %q", s.saved())
	}
	for size := range saved {
		if _, err := Load(bytes.NewReader(saved[:size])); err == nil {
			t.Fatalf("the first %d bytes load", size)
		}
	}
}
