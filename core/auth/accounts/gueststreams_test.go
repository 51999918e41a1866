package accounts

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// onlyStreamReads checks which of the spaces /a and /b the only stream reads, after a restart. It returns that stream.
func (s *story) onlyStreamReads(want ...string) sdk.Stream {
	s.Helper()
	s.restartAfter(0)
	stream := AllStreams(s.table, 0).List[0]
	got := slices.DeleteFunc([]string{"/a", "/b"}, func(path string) bool { return s.table.AllRights(stream.Reader).At(path) == 0 })
	if !slices.Equal(got, want) {
		s.Errorf("the stream reads %q, want %q", got, want)
	}
	return stream
}

func roleForCarl(role string) access.Request {
	return access.Request{Do: access.ChangeAccount, Name: "carl", Roles: []string{role}}
}

func TestGuestRoleAddsOnlyTheFirstSpaceToAStreamOnDemand(t *testing.T) {
	for name, accept := range map[string]func(*story){
		"the account":      func(s *story) { s.must(s.as("carl"), setStream("", "/")) },
		"an administrator": func(s *story) { s.must(super, roleForCarl("b.owner")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreamStory(t)
			s.must(s.as("carl"), addOwnStream)
			s.must(s.as("ann"), roleForCarl("a.owner"))
			before := s.onlyStreamReads("/a")

			warning := s.must(s.as("ben"), roleForCarl("b.owner")).Warning
			after := s.onlyStreamReads("/a")
			lacks := StreamOf(s.table, after.Reader).Lacks
			if after.Widened != before.Widened || !slices.Equal(lacks, []string{"/b"}) || !strings.Contains(warning, "stream set carl /") {
				t.Errorf("the stream was %+v, is %+v, and lacks %q; the warning is %q", before, after, lacks, warning)
			}

			s.must(s.as("ann"), access.Request{Do: access.ChangeAccount, Name: "carl", RemoveRoles: []string{"a.owner"}})
			s.onlyStreamReads()
			s.must(s.as("ann"), roleForCarl("a.owner"))
			s.onlyStreamReads("/a")

			accept(s)
			if s.onlyStreamReads("/a", "/b").Widened != s.at.Zxid {
				t.Error("the accepted space brings no snapshot")
			}
		})
	}
}

func TestStreamOnDemandBeginsWithTheGuestRolesOfItsAccount(t *testing.T) {
	s := newStreamStory(t)
	s.must(s.as("ann"), roleForCarl("a.owner"))
	s.must(s.as("ben"), roleForCarl("b.owner"))
	s.must(s.as("carl"), addOwnStream)
	s.onlyStreamReads("/a", "/b")
}

// Release 0.5.0 promises that.
func TestStreamThatWasSetToTheRootGetsLaterSpaces(t *testing.T) {
	s := newStreamStory(t)
	s.must(s.as("carl"), setStream("", "/"))
	s.must(s.as("ann"), roleForCarl("a.owner"))
	s.must(s.as("ben"), roleForCarl("b.owner"))
	s.onlyStreamReads("/a", "/b")
}
