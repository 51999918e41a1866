package accounts

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const providerTTL = 3600_000

var addOwnStream = access.Request{Do: access.AddStream}

func newStreamStory(t *testing.T) *story {
	s := newStory(t)
	s.at.Level, s.at.Steady = feature.Newest, 1
	return s
}

// byProvider records a token of a provider's user, and returns the identities of its client.
func (s *story) byProvider(secret string, roles ...string) []sdk.Identity {
	x := &External{Name: "idp:pat/stream-1", Hash: access.HashToken(secret), Roles: roles, Expires: s.at.Time + providerTTL}
	s.apply(nil, Change{External: x})
	_, credential := s.table.FindToken(x.Hash)
	return s.table.Complete(Proves(credential), noSuper)
}

// restartAfter loads the table from a snapshot, moves both clocks, and does what is due.
func (s *story) restartAfter(ms int64) {
	s.Helper()
	loaded, err := Load(bytes.NewReader(s.saved()))
	if err != nil {
		s.Fatal(err)
	}
	s.table, s.at.Time, s.at.Steady = loaded, s.at.Time+ms, s.at.Steady+ms
	if s.table.Schedule().Due(s.at.Time, s.at.Steady) {
		s.apply(nil, Change{Expire: true})
	}
}

// streamReads checks which of the spaces /a and /b a stream reads.
func (s *story) streamReads(id int64, want ...string) {
	s.Helper()
	rights := rightsOfStream(s.table, s.table.streams[fmt.Sprint(id)])
	got := slices.DeleteFunc([]string{"/a", "/b"}, func(path string) bool { return rights.At(path) == 0 })
	if !slices.Equal(got, want) {
		s.Errorf("the stream reads %v, want %v", got, want)
	}
}

func TestStreamOnDemandKeepsChosenPaths(t *testing.T) {
	s := newStreamStory(t)
	s.must(s.as("ann"), setStream("", "/a/x"))
	if got := s.must(s.as("ann"), addOwnStream).Streams[0].Paths; !slices.Equal(got, []string{"/a/x"}) {
		t.Errorf("the paths are %v", got)
	}
	s.fails(s.token(s.as("ben"), access.Request{Limit: &access.Limit{Grants: grant("/b")}}), addOwnStream, "may read /")
	s.fails(super, addOwnStream, "one account")
}

func TestStreamsOfLevel6AreNotRecordedBelow(t *testing.T) {
	s := newStreamStory(t)
	s.at.Level = 5
	s.fails(s.as("ann"), addOwnStream, "feature level 6")
	s.fails(s.as("ann"), access.Request{Do: access.ExtendStream}, "feature level 6")
	s.fails(s.byProvider("first", "a.owner"), setStream(""), "there is no account")
	for first, want := range map[feature.Level]feature.Level{5: 0, 6: 6} {
		s.table = New()
		for i, level := range []feature.Level{first, 6} {
			s.at.Level = level
			s.must(super, access.Request{Do: access.AddAccount, Name: fmt.Sprint(i)})
		}
		if s.table.FirstLevel != want {
			t.Errorf("a first account at level %d gives FirstLevel %d", first, s.table.FirstLevel)
		}
	}
}

func TestExtendedStreamLosesItsTokensBeforeItReadsMore(t *testing.T) {
	s := newStreamStory(t)
	root := s.as("root")
	tokenFor := func(paths ...string) []sdk.Identity {
		return s.token(root, access.Request{Limit: &access.Limit{Grants: readGrants(paths)}})
	}
	narrow, wide := tokenFor("/a"), tokenFor("/a", "/b")
	id := s.must(narrow, setStream("")).Streams[0].ID
	extend := func(path string) access.Request {
		return access.Request{Do: access.ExtendStream, Name: fmt.Sprint(id), Paths: []string{path}}
	}
	s.must(tokenFor("/a", "/c"), setStream(""))
	s.fails(root, extend("/c"), "have a stream already")
	s.fails(root, extend("/"), "the stream of its account")
	s.fails(root, extend("/grove/x"), "not published")
	s.fails(narrow, extend("/b"), "a token with a limit")
	s.fails(s.as("ann"), extend("/b"), "there is no stream")
	s.must(root, extend("/b"))
	s.must(root, extend("/b"))
	s.fails(root, extend("/d"), "is being extended")
	if StreamOf(s.table, narrow).ID != 0 || StreamOf(s.table, wide).ID != id {
		t.Error("the stream has not passed to the wider token")
	}
	s.fails(narrow, setStream(""), "use a new token")
	s.restartAfter(extensionDelay - 1)
	s.streamReads(id, "/a")
	s.restartAfter(1)
	s.streamReads(id, "/a", "/b")
	s.streamReads(s.must(tokenFor("/a"), setStream("")).Streams[0].ID, "/a")
}

func TestStreamOfAProvidersUserFollowsItsRoles(t *testing.T) {
	s := newStreamStory(t)
	id := s.must(s.byProvider("first", "a.owner", "b.reader"), addOwnStream).Streams[0].ID
	s.streamReads(id, "/a")
	s.must(super, access.Request{Do: access.AddRole, Name: "b.reader", Grants: grant("/b")})
	before := AllStreams(s.table, 0)
	if got := before.List[0]; got.Widened != s.at.Zxid || StreamOf(s.table, got.Reader).Paths == nil {
		t.Errorf("after its role was added, the stream is %+v", got)
	}
	fewer := s.byProvider("first", "b.reader") // the same token after a change of the configuration
	if StreamOf(s.table, fewer).ID != 0 || StreamsVersion(s.table) == before.Version {
		t.Error("a token that has lost a role keeps the stream")
	}
	s.streamReads(s.must(fewer, addOwnStream).Streams[0].ID, "/b")
	s.streamReads(s.must(fewer, setStream("", "/open")).Streams[0].ID)
	s.streamReads(id, "/a", "/b")
}

func TestStreamOfAProvidersUserEndsAWeekAfterItsLastToken(t *testing.T) {
	s := newStreamStory(t)
	id := s.must(s.byProvider("first", "a.owner"), addOwnStream).Streams[0].ID
	for _, secret := range []string{"second", "third"} {
		s.restartAfter(keepExternalStream)
		if StreamOf(s.table, s.byProvider(secret, "a.owner")).ID != id {
			t.Fatalf("the %s token does not find the stream", secret)
		}
	}
	before := AllStreams(s.table, 0)
	s.restartAfter(keepExternalStream)
	s.restartAfter(providerTTL)
	if after := AllStreams(s.table, 0); len(after.List) > 0 || after.Version == before.Version || s.table.Valid(before.List[0].Reader) {
		t.Errorf("the streams are %+v", after)
	}
}
