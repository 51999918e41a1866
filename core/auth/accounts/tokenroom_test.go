package accounts

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func (s *story) uses(who []sdk.Identity) {
	s.apply(nil, Change{Used: map[string]int64{CredentialOf(who): s.at.Time}})
}

func TestTokensOfJobsMakeRoom(t *testing.T) {
	for name, request := range map[string]access.Request{
		"grove login": {Comment: access.LoginComment + "host"}, "bound": {Bound: true}, "made by a script": {Comment: "job"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newestStory(t)
			ann := s.as("ann")
			kept := map[string][]sdk.Identity{
				"an administrator's": s.token(super, access.Request{Name: "ann", Comment: "job"}),
				"a single":           s.token(ann, access.Request{Comment: "for emergencies"}),
				"the daily":          s.token(ann, request),
			}
			s.at.Time += day
			s.uses(kept["the daily"])
			service, first := s.token(ann, request), s.token(ann, request)
			kept["the service's"] = service
			for i := range access.MaxAccountTokens + 10 {
				if i%50 == 0 {
					s.uses(service)
				}
				s.token(ann, request)
			}
			for whose, who := range kept {
				if !s.table.Valid(who) {
					t.Errorf("%s token is gone", whose)
				}
			}
			if count := s.table.Counts().Tokens; count != access.MaxAccountTokens || s.table.Valid(first) {
				t.Errorf("%d tokens, and that of the first job holds: %v", count, s.table.Valid(first))
			}
		})
	}
}

func TestLoginsHaveRoomBesideLastingTokens(t *testing.T) {
	s := newestStory(t)
	for range access.MaxAccountTokens {
		s.token(super, access.Request{Name: "ann"})
	}
	for range loginTokens + 5 {
		s.token(s.as("ann"), access.Request{Bound: true})
	}
	s.fails(super, access.Request{Do: access.AddToken, Name: "ann", TokenHash: access.HashToken("more")}, "ann has 1100 tokens")
}

func TestUsersOfOneProviderLeaveTokensForOthers(t *testing.T) {
	s := newestStory(t)
	logIn := func(user string) []sdk.Identity {
		x := &External{Name: user, Hash: access.HashToken(user), Expires: 365 * day}
		if reply := s.apply(nil, Change{External: x}); reply.Error != "" {
			t.Fatal(reply.Error)
		}
		_, credential := s.table.FindToken(x.Hash)
		return Proves(credential)
	}
	other, service, first := logIn("staff:eve"), logIn("ci:service"), logIn("ci:first")
	loaded, err := Load(bytes.NewReader(s.saved()))
	if err != nil || !maps.Equal(loaded.groupTokens, map[string]int{"ci:": 2, "staff:": 1}) {
		t.Fatalf("a snapshot has other counts, or the error %v", err)
	}
	for i := range 300 {
		logIn(fmt.Sprint("ci:job", i))
	}
	filler := &token{Token: access.Token{Account: "carl"}}
	for i := 0; len(s.table.tokens) < access.MaxTokens-302; i++ { // as many stay free as the provider has
		s.table.tokens[fmt.Sprint(i)] = filler
	}
	s.uses(service)
	for i := range 20 {
		logIn(fmt.Sprint("ci:later", i))
	}
	if count := s.table.groupTokens["ci:"]; count > 302 || s.table.Valid(first) || !s.table.Valid(service) || !s.table.Valid(other) {
		t.Errorf("the provider has %d tokens, or the wrong ones have gone", count)
	}
	s.token(s.as("ann"), access.Request{})
}

func TestOneRootLeavesRolesForAnother(t *testing.T) {
	s := newestStory(t)
	add := func(root sdk.KeyRoot, i int) ([]sdk.Identity, access.Request) {
		return []sdk.Identity{access.KeysFrontend(root)}, access.Request{Do: access.AddRole, Keys: root, Name: access.KeyName(root, fmt.Sprint(i))}
	}
	for i := range 4999 {
		s.must(add("/greedy", i))
	}
	who, request := add("/greedy", 5000)
	s.fails(who, request, "the keys at /greedy have 4999 roles")
	s.must(add("/other", 1))
	s.must(s.as("ann"), access.Request{Do: access.AddRole, Name: "a.reader"})
}

func TestJobsOfOneServiceEvictNoTokenOfAnother(t *testing.T) {
	s := newServiceStory(t)
	s.must(s.as("ann"), addService("a.ci"))
	nightly, firstJob := s.token(s.as("a.web"), access.Request{}), s.token(s.as("a.ci"), access.Request{})
	for range access.MaxAccountTokens {
		s.token(s.as("a.ci"), access.Request{})
	}
	if !s.table.Valid(nightly) || s.table.Valid(firstJob) {
		t.Errorf("the only token of a.web works: %v; the token of the first job works: %v", s.table.Valid(nightly), s.table.Valid(firstJob))
	}
}

func TestFirstTokenOfAServiceEvictsALeftoverOfItsSpace(t *testing.T) {
	s := newServiceStory(t)
	s.must(s.as("ann"), addService("a.ci"))
	leftover := s.token(s.as("a.ci"), access.Request{Bound: true})
	filler := &token{Token: access.Token{Account: "carl"}}
	for i := 0; len(s.table.tokens) < access.MaxTokens-1; i++ { // the share of the space is one token
		s.table.tokens[fmt.Sprint(i)] = filler
	}
	s.token(s.as("ann"), access.Request{Name: "a.web"})
	if s.table.Valid(leftover) {
		t.Error("the space has more than its share of tokens")
	}
}
