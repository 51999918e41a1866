package accounts

import (
	"bytes"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func ip(text string) sdk.Identity { return sdk.Identity{Scheme: "ip", ID: text} }

func linking(account string, ids ...sdk.Identity) access.Request {
	return access.Request{Do: access.ChangeAccount, Name: account, Identities: ids}
}

func newestStory(t *testing.T) *story {
	s := newStory(t)
	s.at.Level = feature.Newest
	return s
}

// restart replaces the table by one from its snapshot.
func (s *story) restart() {
	var err error
	if s.table, err = Load(bytes.NewReader(s.saved())); err != nil {
		s.Fatal(err)
	}
	GuessFloors(s.table, s.at.Nodes, s.at.Level.Has(feature.TeamKeys))
}

// is checks to which accounts some identities log in, and returns them with all that follows.
func (s *story) is(who []sdk.Identity, want ...string) []sdk.Identity {
	s.Helper()
	all := s.table.Complete(who, noSuper)
	var names []string
	for _, id := range all {
		if id.Scheme == sdk.SchemeSASL {
			names = append(names, id.ID)
		}
	}
	if !slices.Equal(names, want) || !s.table.Current(all) {
		s.Errorf("%v becomes %v, want the users %v", who, all, want)
	}
	return all
}

func TestSmallestNetworkOfAnAddressDecides(t *testing.T) {
	s := newestStory(t)
	s.must(super, linking("ann", ip("10.0.0.0/8"), ip("2001:DB8::/32")))
	early := s.is([]sdk.Identity{ip("10.1.2.3")}, "ann")
	s.must(super, linking("ben", ip("10.1.0.0/16"), ip("2001:db8::1/128")))
	if s.table.Valid(early) {
		t.Error("a client stays ann, although its address now leads to ben")
	}
	s.must(super, linking("carl", ip("::ffff:10.1.2.3")))
	s.restart()
	for address, want := range map[string][]string{
		"10.9.9.9": {"ann"}, "10.1.9.9": {"ben"}, "10.1.2.3": {"carl"}, "::ffff:10.1.9.9": {"ben"}, "11.0.0.1": nil,
		"2001:db8::2": {"ann"}, "2001:db8::1%eth0": {"ben"}, "a00::1": nil, "pipe": nil,
	} {
		s.is([]sdk.Identity{ip(address)}, want...)
	}
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "carl", RemoveIdentities: []sdk.Identity{ip("10.1.2.3/32")}})
	s.is([]sdk.Identity{ip("10.1.2.3")}, "ben")
	s.must(super, access.Request{Do: access.RemoveAccount, Name: "ben"})
	s.is([]sdk.Identity{ip("10.1.2.3")}, "ann")
}

func TestAnyOtherLoginReplacesThatOfAnAddress(t *testing.T) {
	s, certificate := newestStory(t), sdk.Identity{Scheme: "x509", ID: "CN=carl"}
	s.must(super, linking("ann", ip("10.0.0.1")))
	s.must(super, linking("carl", certificate))
	connected := s.is([]sdk.Identity{ip("10.0.0.1")}, "ann")
	s.is(slices.Concat(connected, s.as("ben")), "ben")
	s.is(slices.Concat(connected, []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "of-a-file"}}), "of-a-file")
	s.is([]sdk.Identity{ip("10.0.0.1"), certificate}, "carl")
	s.is([]sdk.Identity{ip("10.0.0.1"), {Scheme: "x509", ID: "CN=nobody"}, {Scheme: sdk.SchemeDigest, ID: "app:hash"}}, "ann")

	limited := s.token(s.as("ann"), access.Request{Limit: &access.Limit{Grants: grant("/a/public")}})
	if most, _ := s.table.Rights(s.is(slices.Concat(connected, limited[1:]), "ann"), "/a/other"); most != 0 {
		t.Errorf("the address widens a token to %v", most)
	}
}

func TestAddressMakesNoAdministratorAndNoSecret(t *testing.T) {
	s := newestStory(t)
	s.fails(super, linking("root", ip("10.0.0.1")), "cannot have both")
	s.must(super, linking("ann", ip("10.0.0.1")))
	s.fails(super, access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{access.AdminRole}}, "cannot have both")
	who := s.table.Complete([]sdk.Identity{ip("10.0.0.1")}, func(id sdk.Identity) bool { return id == identityOf("ann") })
	if sdk.IsSuper(who) {
		t.Error("auth.super makes the client of an address a superuser")
	}
	s.fails(who, access.Request{Do: access.ChangeAccount, Password: hash}, "cannot set passwords")
	s.fails(who, access.Request{Do: access.AddToken, TokenHash: access.HashToken("t"), Bound: true}, "or make tokens")
	s.fails(s.as("ben"), linking("ben", ip("10.0.0.2")), "needs the role admin")
}

func TestWrongLinksOfAddresses(t *testing.T) {
	s := newestStory(t)
	for _, text := range []string{"", "host", "10.0.0.1/8", "10.0.0.0/33", "fe80::1%eth0", "::ffff:10.0.0.0/104"} {
		s.fails(super, linking("ann", ip(text)), "is no address")
	}
	s.must(super, linking("ann", ip("10.0.0.1")))
	s.fails(super, linking("ben", ip("10.0.0.1/32")), "logs in to the account ann already")
	s.at.Level = 4
	s.fails(super, linking("ben", ip("10.0.0.2")), "needs feature level 5")
}
