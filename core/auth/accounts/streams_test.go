package accounts

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func setStream(account string, paths ...string) access.Request {
	return access.Request{Do: access.SetStream, Name: account, Paths: paths}
}

func TestWhoManagesAStream(t *testing.T) {
	s := newStory(t)
	ann, ben := s.as("ann"), s.as("ben")
	s.at.Level = 4
	s.fails(ann, setStream(""), "feature level 5")
	s.at.Level = feature.Newest
	s.fails(s.as("carl"), setStream(""), "would stay empty")
	s.fails(ann, setStream("carl", "/a"), "needs its login")
	s.must(ann, access.Request{Do: access.AddRole, Name: "a.reader", Grants: grant("/a/app")})
	for _, name := range []string{"carl", "ben"} {
		s.must(ann, access.Request{Do: access.ChangeAccount, Name: name, Roles: []string{"a.reader"}})
	}
	s.fails(ann, setStream("ben"), "needs its login")
	s.fails(ann, setStream("carl"), "needs its login")
	s.fails(ann, setStream("", "/grove/x"), "not published")
	s.fails(ann, setStream("", "/a/*"), "is a pattern")
	stream := s.must(s.as("carl"), setStream("")).Streams[0]
	remove := access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream.ID)}
	s.fails(ben, remove, "there is no stream")
	if list := s.must(ben, access.Request{Do: access.ListStreams}).Streams; len(list) > 0 {
		t.Errorf("another team sees %v", list)
	}
	limited := s.token(s.as("carl"), access.Request{Limit: &access.Limit{Grants: grant("/")}})
	s.fails(limited, setStream(""), "a token with a limit")
	s.fails(limited, remove, "a token with a limit")

	reply := s.must(s.as("carl"), setStream("", "/open", "/b"))
	if reply.Streams[0].ID != stream.ID || reply.Warning == "" || StreamOf(s.table, limited).ID != stream.ID {
		t.Errorf("other paths give %+v", reply)
	}
	s.fails(ann, setStream("carl"), "needs its login")
	s.fails(ann, remove, "there is no stream")
	s.must(s.as("root"), remove)
}

func TestStreamOnlyReadsAndEndsWithItsAccount(t *testing.T) {
	s := newStory(t)
	s.at.Level = feature.Newest
	s.must(s.as("ann"), setStream(""))
	s.must(s.token(s.as("root"), access.Request{Limit: &access.Limit{Grants: grant("/b/app")}}), setStream(""))
	before := AllStreams(s.table, 0)
	loaded, err := Load(bytes.NewReader(s.saved()))
	if err != nil || !reflect.DeepEqual(AllStreams(loaded, 0), before) {
		t.Fatalf("a snapshot changes the streams: %v", err)
	}
	s.table = loaded
	for _, stream := range before.List {
		who, own := s.table.Complete(stream.Reader, noSuper), map[string]string{"ann": "/a", "root": "/b/app"}[stream.Account]
		if got, want := s.table.AllRights(who).Subtrees, []sdk.SubtreePerm{{Path: "/"}, {Path: own, Perms: sdk.PermRead}}; !reflect.DeepEqual(got, want) {
			t.Errorf("the stream of %s may %v", stream.Account, got)
		}
		if most, _ := s.table.Rights(who, "/zookeeper/config"); most != 0 {
			t.Errorf("the stream of %s gets the list of members", stream.Account)
		}
		s.fails(who, access.Request{Do: access.AddToken, TokenHash: access.HashToken("new")}, "a token cannot")
	}
	s.must(super, access.Request{Do: access.RemoveAccount, Name: "ann"})
	s.must(super, access.Request{Do: access.AddAccount, Name: "ann", Password: hash, Roles: []string{"a.owner"}})
	if after := AllStreams(s.table, 0); len(after.List) != 1 || after.Version == before.Version || s.table.Valid(before.List[0].Reader) {
		t.Errorf("the streams were %+v, and are %+v", before, after)
	}
}

func TestClusterHasALimitOfStreams(t *testing.T) {
	s := newStory(t)
	s.at.Level = feature.Newest
	for i := range access.MaxStreams {
		s.must(super, access.Request{Do: access.AddAccount, Name: fmt.Sprint(i)})
		s.must(super, setStream(fmt.Sprint(i), "/open"))
	}
	s.fails(super, setStream("ann"), "which is the limit")
	s.must(super, setStream("0", "/other"))
}

func TestStreamNotesWhenItGainsNodes(t *testing.T) {
	s := newStory(t)
	s.at.Level = feature.Newest
	s.must(super, access.Request{Do: access.AddRole, Name: "a.part", Grants: grant("/a/x")})
	s.must(super, setStream("carl", "/a"))
	give := func(role string) access.Request {
		return access.Request{Do: access.ChangeAccount, Name: "carl", Roles: []string{role}}
	}
	take := func(role string) access.Request {
		return access.Request{Do: access.ChangeAccount, Name: "carl", RemoveRoles: []string{role}}
	}
	for i, step := range []struct {
		access.Request
		widened, demoted bool
	}{
		{give("a.part"), true, false}, {give("b.owner"), false, false}, {take("a.part"), false, false}, {give("a.part"), true, false},
		{access.Request{Do: access.ChangeRole, Name: "a.part", Grants: grant("/a/x/y")}, false, false},
		{access.Request{Do: access.ChangeRole, Name: "a.part", Grants: grant("/a/z")}, true, false},
		{setStream("carl"), true, false}, {setStream("carl", "/b"), false, false}, {give("admin"), true, false}, {take("admin"), true, true},
	} {
		s.must(super, step.Request)
		if got := AllStreams(s.table, 0).List[0]; got.Widened == s.at.Zxid != step.widened || got.Demoted == s.at.Zxid != step.demoted {
			t.Errorf("step %d at zxid %d gives %+v", i, s.at.Zxid, got)
		}
	}
}

func TestOtherPathsWarnOfTheValuesThatGo(t *testing.T) {
	s := newStory(t)
	s.at.Level = feature.Newest
	for _, step := range [][2]string{
		{"/a/x", ""}, {"/a /open", ""}, {"/open", "replace /a,"}, {"/a", "replace /open,"}, {"/a/x", "replace /a,"}, {"/", ""},
	} {
		got := s.must(s.as("ann"), setStream("", strings.Fields(step[0])...)).Warning
		if !strings.Contains(got, step[1]) || (got == "") != (step[1] == "") {
			t.Errorf("the paths %s give the warning %q, want %q", step[0], got, step[1])
		}
	}
}
