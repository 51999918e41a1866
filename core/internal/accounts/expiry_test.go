package accounts

import (
	"bytes"
	"testing"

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
