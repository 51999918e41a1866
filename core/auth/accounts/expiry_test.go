package accounts

import (
	"bytes"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const day = 24 * 60 * 60 * 1000

// pass moves the two clocks, restarts from a snapshot, and lets the leader do what is due.
func (s *story) pass(wall, steady int64) {
	s.Helper()
	s.at.Time, s.at.Steady = s.at.Time+wall, s.at.Steady+steady
	var err error
	if s.table, err = Load(bytes.NewReader(s.saved())); err != nil {
		s.Fatal(err)
	}
	if s.table.Schedule().Due(s.at.Time, s.at.Steady) {
		s.apply(nil, Change{Expire: true})
	}
	if s.table.Schedule().Due(s.at.Time, s.at.Steady) {
		s.Error("the leader would propose the same again")
	}
}

func TestWallClockOnlySuspendsCredentials(t *testing.T) {
	s := newStory(t)
	logins := map[string][]sdk.Identity{"token of level 4": s.token(s.as("ann"), access.Request{TTL: day})}
	s.at.Steady = 1
	logins["token"], logins["old password"] = s.token(s.as("ann"), access.Request{TTL: day}), s.as("ann")
	logins["bound token"] = s.token(s.as("ann"), access.Request{Bound: true, TTL: 1000 * day})
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hash, KeepOld: day})
	for _, step := range []struct {
		what         string
		wall, steady int64
		valid        bool
		tokens       int
	}{
		{"a year ahead", 365 * day, 1, false, 3},
		{"corrected", -365 * day, 1, true, 3},
		{"after the cluster was down", 2 * day, 1, false, 3},
		{"a day later", day, day, false, 0},
		{"set back", -3 * day, 1, false, 0},
	} {
		s.pass(step.wall, step.steady)
		for name, who := range logins {
			if s.table.Valid(who) != step.valid {
				t.Errorf("%s: the %s works: %v", step.what, name, !step.valid)
			}
		}
		listed := s.must(super, access.Request{Do: access.ListTokens}).Tokens
		if s.table.Counts().Tokens != step.tokens || (len(listed) > 0) != step.valid {
			t.Errorf("%s: %d tokens are kept, and %d listed", step.what, s.table.Counts().Tokens, len(listed))
		}
	}
}

func TestWrongClockDoesNotForgetARevocation(t *testing.T) {
	s := newStory(t)
	s.at.Steady = 1
	login := Change{External: &External{Name: "corp:ann", Hash: access.HashToken("signed"), Expires: day}}
	s.must(super, access.Request{Do: access.RevokeToken, Name: s.apply(nil, login).Tokens[0].ID})
	s.pass(365*day, 1)
	s.pass(-365*day, 1)
	if s.apply(nil, login).Error == "" {
		t.Error("the revoked token works again")
	}
}

func TestSuspendedCredentialsMakeRoom(t *testing.T) {
	s := newStory(t)
	s.at.Steady = 1
	for range 2 {
		for range access.MaxAccountTokens {
			s.token(s.as("ann"), access.Request{TTL: day})
		}
		s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hash, KeepOld: day})
		s.pass(2*day, 1)
	}
}

func TestLoginsDoNotDisplaceASuspendedToken(t *testing.T) {
	s := newStory(t)
	s.at.Steady = 1
	lasting := s.token(s.as("ann"), access.Request{})
	s.pass(365*day, 1)
	for range access.MaxAccountTokens {
		s.token(s.as("ann"), access.Request{Bound: true})
	}
	s.pass(-365*day, 1)
	if !s.table.Valid(lasting) {
		t.Error("the token is gone")
	}
}

// tokensOfRoot creates a token in each way. It returns the tokens that end with the password of root, and the others.
func (s *story) tokensOfRoot() (ending, staying map[string][]sdk.Identity) {
	certificate := []sdk.Identity{{Scheme: "x509", ID: "CN=root"}}
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "root", Identities: certificate})
	byLink := s.token(s.table.Complete(certificate, noSuper), access.Request{})
	login, bound := s.token(s.as("root"), access.Request{Comment: access.LoginComment + "host"}), s.token(s.as("root"), access.Request{Bound: true})
	ending = map[string][]sdk.Identity{
		"a login": login, "a bound token": bound, "a created token": s.token(s.as("root"), access.Request{Comment: "spare"}),
		"a token from a login": s.token(login, access.Request{}), "a token from a bound token": s.token(bound, access.Request{}),
	}
	staying = map[string][]sdk.Identity{
		"a token from another user":   s.token(super, access.Request{Name: "root"}),
		"a token for another account": s.token(s.as("root"), access.Request{Name: "carl"}),
	}
	ofCertificate := ending
	if s.at.Level.Has(feature.PasswordLogins) {
		ofCertificate = staying
	}
	ofCertificate["a token from a certificate"], ofCertificate["a token from that token"] = byLink, s.token(byLink, access.Request{})
	return ending, staying
}

func (s *story) wantValid(want bool, logins map[string][]sdk.Identity) {
	s.Helper()
	for name, who := range logins {
		if s.table.Valid(who) != want {
			s.Errorf("%s is valid: %v, want %v", name, !want, want)
		}
	}
}

func TestTokensEndWithTheirPassword(t *testing.T) {
	for name, requests := range map[string][]access.Request{
		"replaced":       {{Password: hash}},
		"removed":        {{NoPassword: true}},
		"overlap":        {{Password: hash, KeepOld: 9000}},
		"dropped":        {{Password: hash, KeepOld: 900_000}, {DropOld: true}},
		"replaced twice": {{Password: hash, KeepOld: 900_000}, {Password: hash}},
	} {
		for _, createdAt := range []feature.Level{7, 8} {
			t.Run(name, func(t *testing.T) {
				s := newStory(t)
				s.at.Level, s.at.Steady = createdAt, 1
				ending, staying := s.tokensOfRoot()
				s.at.Level = feature.Newest
				for i, r := range requests {
					r.Do, r.Name = access.ChangeAccount, "root"
					if warning := s.must(super, r).Warning; i == 0 && (!strings.Contains(warning, `("spare")`) || strings.Contains(warning, "host")) {
						t.Errorf("the warning is %q", warning)
					}
					var err error
					if s.table, err = Load(bytes.NewReader(s.saved())); err != nil {
						t.Fatal(err)
					}
					s.wantValid(r.KeepOld > 0, ending)
					if r.KeepOld > 0 {
						s.fails(ending["a login"], access.Request{Do: access.AddToken, TokenHash: access.HashToken("")}, "log in with the new one")
					}
					if r.KeepOld == 9000 {
						staying["a token from the new password"] = s.token(s.as("root"), access.Request{})
					}
				}
				s.at.Time += 9000
				s.apply(nil, Change{Expire: true})
				s.wantValid(false, ending)
				s.wantValid(true, staying)
			})
		}
	}
}

// Release 0.9.0 has kept the tokens when it applied a new password, so a replay of its log must keep them too.
func TestReplayKeepsTheTokensOfAPasswordAtLevel7(t *testing.T) {
	s := newStory(t)
	s.at.Level = 7
	login := s.token(s.as("ann"), access.Request{Comment: access.LoginComment + "host"})
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hash})
	if !s.table.Valid(login) {
		t.Error("the token has ended with the password")
	}
}
