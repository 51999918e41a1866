package accounts

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const keys sdk.KeyRoot = "/etcd"

var frontend = []sdk.Identity{access.KeysFrontend(keys)}

// withKeys adds etcd's users root and app, each with the role of its name, as a client without a login.
func (s *story) withKeys() *story {
	for _, name := range []string{"etcd/root", "etcd/app"} {
		s.must(frontend, access.Request{Keys: keys, Do: access.AddRole, Name: name})
		s.must(frontend, access.Request{Keys: keys, Do: access.AddAccount, Name: name, Password: hash, Roles: []string{name}})
	}
	return s
}

func (s *story) through(name string) []sdk.Identity { return slices.Concat(s.as(name), frontend) }

func TestClientsOfKeysReachNothingElse(t *testing.T) {
	s := newStory(t).withKeys()
	s.fails(s.as("carl"), access.Request{Keys: keys, Do: access.EnableKeys}, "only the frontend")
	s.fails(frontend, access.Request{Keys: "/a", Do: access.AddRole, Name: "a/x"}, "only the frontend")
	s.must(frontend, access.Request{Keys: keys, Do: access.EnableKeys})
	root := s.through("etcd/root")
	for _, r := range []access.Request{
		{Do: access.ChangeAccount, Name: "root", Password: hash}, {Do: access.RemoveAccount, Name: "ann"}, {Do: access.ListAccounts, Name: "ann"},
		{Do: access.AddAccount, Name: "super"}, {Do: access.AddAccount, Name: "other/app"}, {Do: access.RemoveRole, Name: "a.owner"},
	} {
		r.Keys = keys
		s.fails(root, r, "is no name of a user or a role of /etcd")
	}
	for _, r := range []access.Request{
		{Roles: []string{"admin"}}, {Roles: []string{"a.owner"}}, {Roles: []string{"a/root"}}, {Identities: []sdk.Identity{{Scheme: "sasl", ID: "hbase"}}},
		{Password: &access.Password{Hash: hash.Hash, SASL: make([]byte, 16)}},
	} {
		r.Do, r.Name = access.ChangeAccount, "etcd/app"
		s.fails(super, r, "can have only their roles")
		r.Keys = keys
		s.fails(root, r, "can have only their roles")
	}
	s.fails(root, access.Request{Keys: keys, Do: access.RemoveSpace, Name: "etcd/x"}, "is no change")
	s.fails(root, access.Request{Do: access.AddToken, TokenHash: access.HashToken("lasting")}, "is managed with etcd's clients")
	s.must(root, access.Request{Keys: keys, Do: access.ChangeRole, Name: "etcd/app", Grants: grant("/a"), Rights: access.AllRights()})
	if listed := s.must(root, access.Request{Keys: keys, Do: access.ListAccounts}).Accounts; len(listed) != 2 {
		t.Errorf("etcd's root sees %v", listed)
	}
	for _, name := range []string{"etcd/root", "etcd/app"} {
		who := s.as(name)
		most, _ := s.table.Rights(who, "/a")
		if c := s.table.Caller(who); most != 0 || c.Admin || len(c.Rights) > 0 || who[0].Scheme != sdk.SchemeKeys || len(who) != 2 {
			t.Errorf("%s is %v, with %+v and %v in another space", name, who, c, most)
		}
	}
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "carl", Roles: []string{"etcd/root"}})
	s.must(s.through("carl"), access.Request{Keys: keys, Do: access.ListRoles})
	limited := s.token(s.as("carl"), access.Request{Limit: &access.Limit{Grants: grant("/etcd")}})
	s.fails(slices.Concat(limited, frontend), access.Request{Keys: keys, Do: access.ListRoles}, "needs their role root")
}

func TestUsersOfKeysLeaveRoomForTheFirstAdministrator(t *testing.T) {
	s := newStory(t)
	s.table = New()
	if s.withKeys(); s.table.Counts() != (Counts{Roles: 2, KeyAccounts: 2}) {
		t.Errorf("grove doctor would ask for an administrator of %+v", s.table.Counts())
	}
	s.must(super, access.Request{Do: access.AddAccount, Name: "root", First: true})
}

func TestSpaceOfAnAdministratorIgnoresEarlierUsersOfKeys(t *testing.T) {
	for _, path := range []string{"/etcd", "/etcd/team"} {
		s := newStory(t).withKeys()
		s.must(super, access.Request{Do: access.AddSpace, Name: "mine", Path: path})
		if most, _ := s.table.Rights(s.as("etcd/root"), path); most != 0 || s.table.UserOfKeys(keys, "root") != "root" {
			t.Errorf("etcd's root has %v at %s", most, path)
		}
		for _, who := range [][]sdk.Identity{frontend, s.through("etcd/root")} {
			s.fails(who, access.Request{Keys: keys, Do: access.EnableKeys}, "needs their role root")
		}
		if path != "/etcd" {
			s.fails(s.through("root"), access.Request{Keys: keys, Do: access.EnableKeys}, "spaces cannot nest")
			continue
		}
		s.must(s.through("root"), access.Request{Keys: keys, Do: access.EnableKeys})
		s.fails(s.through("etcd/root"), access.Request{Keys: keys, Do: access.DisableKeys}, "grove space remove --force mine")
		s.must(super, access.Request{Do: access.RemoveSpace, Name: "mine"})
		s.must(super, access.Request{Do: access.AddSpace, Name: "mine", Path: path})
		if most, _ := s.table.Rights(s.as("etcd/root"), path); most != 0 {
			t.Errorf("etcd's root has %v in the next space", most)
		}
	}
}

func TestDisablingKeysUndoesNoWorkOfAnAdministrator(t *testing.T) {
	for _, work := range []access.Request{
		{Do: access.AddRole, Name: "etcd.reader"}, {Do: access.AddRole, Name: "auditor", Grants: grant("/etcd/x")},
		{Do: access.ChangeAccount, Name: "carl", Roles: []string{"etcd.owner"}}, {Do: access.ChangeSpace, Name: "etcd", MaxNodes: new(int64(9))},
	} {
		s := newStory(t).withKeys()
		s.must(frontend, access.Request{Keys: keys, Do: access.EnableKeys})
		s.must(super, work)
		s.fails(s.through("etcd/root"), access.Request{Keys: keys, Do: access.DisableKeys}, "has given it roles, rules or limits")
	}
}

// The table, and the rights that a frontend gets, allow the node of a key exactly if a range and the limit of the token do.
func TestRangesHoldForTheNodesOfTheirKeys(t *testing.T) {
	all := []string{"\x00", "/", "/a", "/a\x00", "/a-b", "/a/", "/a/b", "/a/b/c", "/a0", "/b", "0", "a", "a/b", "a0", "\xff"}
	for seed := range uint64(200) {
		s, r := newStory(t).withKeys(), rand.New(rand.NewPCG(seed, 0))
		var spans []sdk.KeySpan
		for len(spans) < 3 {
			if span := (sdk.KeySpan{Start: all[r.IntN(len(all))], End: append(all, "", "", "")[r.IntN(len(all)+3)]}); !span.Empty() {
				grant := &access.Range{Start: access.KeyText(span.Start), End: access.KeyText(span.End), Perms: access.Perms(sdk.PermRead)}
				s.must(frontend, access.Request{Keys: keys, Do: access.ChangeRole, Name: "etcd/app", Range: grant})
				spans = append(spans, span)
			}
		}
		s.must(frontend, access.Request{Keys: keys, Do: access.EnableKeys})
		limit := []string{"/", "/etcd/%-", "/etcd/a", "/etcd/a/b", "/etcd/%-/a"}[r.IntN(5)]
		who := s.token(super, access.Request{Name: "etcd/app", Limit: &access.Limit{Grants: grant(limit)}})
		loaded, err := Load(bytes.NewReader(s.saved()))
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range all {
			path := keys.Path(key)
			want := sdk.Below(path, limit) && slices.ContainsFunc(spans, func(span sdk.KeySpan) bool { return span.Has(key) })
			hasBelow := func(other string) bool {
				return other != key && sdk.Below(keys.Path(other), path) && s.table.AllRights(who).At(keys.Path(other)) != 0
			}
			if slices.ContainsFunc(all, hasBelow) && !s.table.LeadsTo(who, path) {
				t.Fatalf("%s does not lead to a key of %q", path, spans)
			}
			most, _ := loaded.Rights(who, path)
			if parent, _ := sdk.SplitPath(path); most == 0 && !s.table.Filters(who, parent) || s.table.Filters(super, parent) {
				t.Fatalf("a list of %s shows %q despite %q, or is filtered for a superuser", parent, key, spans)
			}
			if got := fmt.Sprint(most != 0, s.table.AllRights(who).At(path) != 0); got != fmt.Sprint(want, want) {
				t.Fatalf("%q with %q and the limit %s: got %s", key, spans, limit, got)
			}
		}
	}
}
