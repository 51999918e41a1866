package accounts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func (s *story) write(op sdk.Op) {
	s.Helper()
	s.at.Zxid++
	if _, code, _ := s.at.Nodes.Write(s.at.Stamp, tree.Actor{Identities: super}, &op, nil); code != sdk.OK {
		s.Fatalf("%v %s: %v", op.Kind, op.Path, code)
	}
}

// warns checks the warning of a change; "" stands for none.
func (s *story) warns(r access.Request, want string) {
	s.Helper()
	if got := s.must(super, r).Warning; !strings.Contains(got, want) || want == "" && got != "" {
		s.Errorf("%s %s: got the warning %q, want %q", r.Do, r.Name, got, want)
	}
}

func (s *story) has(who []sdk.Identity, path string, want sdk.Perm) {
	s.Helper()
	if most, _ := s.table.Rights(who, path); most != want {
		s.Errorf("%v has %v at %s, want %v", who, access.Perms(most), path, access.Perms(want))
	}
}

func TestAccountThatIsMadeAgainGetsOnlyTheACLsOfItsName(t *testing.T) {
	s := newestStory(t)
	password, token := s.as("ann"), s.token(s.as("ann"), access.Request{})
	s.write(sdk.Op{Kind: sdk.OpCreate, Path: "/pay", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: identityOf("ann")}}})
	s.warns(access.Request{Do: access.RemoveAccount, Name: "ben"}, "")
	s.warns(access.Request{Do: access.RemoveAccount, Name: "ann"}, "ACLs still name sasl:ann")
	s.warns(access.Request{Do: access.AddAccount, Name: "ann", Password: hash}, "ACLs already name sasl:ann")
	if s.table.Valid(password) || s.table.Valid(token) {
		t.Error("a login of the old account works for the new one")
	}
	s.has(s.as("ann"), "/a", 0)
	s.write(sdk.Op{Kind: sdk.OpSetACL, Path: "/pay", ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
	s.warns(access.Request{Do: access.RemoveAccount, Name: "ann"}, "")
}

func TestRolesAndSpacesThatAreMadeAgainBeginEmpty(t *testing.T) {
	s, reader := newestStory(t), access.Request{Do: access.AddRole, Name: "a.reader", Grants: grant("/a")}
	s.must(super, reader)
	s.must(super, access.Request{Do: access.AddRole, Name: "auditor", Grants: grant("/a")})
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "carl", Roles: []string{"a.reader"}})
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"auditor"}})
	limited := s.token(s.as("ann"), access.Request{Limit: &access.Limit{Grants: grant("/a")}})
	s.must(super, access.Request{Do: access.RemoveRole, Name: "a.reader"})
	s.must(super, reader)
	s.has(s.as("carl"), "/a", 0)

	s.write(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("kept"), ACL: sdk.OpenACL()})
	s.warns(access.Request{Do: access.RemoveSpace, Name: "a", Force: true}, "every user can now read and change /a")
	s.warns(access.Request{Do: access.AddSpace, Name: "a", Path: "/a"}, "")
	s.restart()
	for _, who := range [][]sdk.Identity{s.as("ann"), limited, s.as("ben")} {
		s.has(who, "/a", 0)
	}
	s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"a.owner"}})
	s.has(limited, "/a", sdk.PermRead)
}

func TestNewRoleWarnsOfAProviderThatGivesIt(t *testing.T) {
	s := newestStory(t)
	s.apply(nil, Change{External: &External{Name: "k8s:web", Hash: access.HashToken("t"), Roles: []string{"a.app", "a.owner"}, Expires: 1 << 40}})
	s.warns(access.Request{Do: access.RemoveSpace, Name: "a"}, "")
	s.warns(access.Request{Do: access.AddSpace, Name: "a", Path: "/other"}, "already gives the role a.owner to users such as k8s:web")
	s.warns(access.Request{Do: access.AddRole, Name: "a.app"}, "already gives the role a.app")
	s.warns(access.Request{Do: access.AddRole, Name: "a.new"}, "")
}

// count makes /etcd a counted subtree at the revision 1.
func (s *story) count() {
	s.write(sdk.Op{Kind: sdk.OpCreate, Path: "/etcd", ACL: sdk.OpenACL()})
	s.write(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
}

func (s *story) nextRevision() { s.write(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/k", Data: []byte{}}) }

func (s *story) addAndRemove(path string) {
	s.must(super, access.Request{Do: access.AddSpace, Name: "team", Path: path})
	s.must(super, access.Request{Do: access.RemoveSpace, Name: "team"})
}

func (s *story) floorIs(prefix string, want int64) {
	s.Helper()
	if got := KeysHiddenAt(s.table, s.at.Nodes, "/etcd", 1).Floor(sdk.KeyPrefix(prefix)); got != want {
		s.Errorf("the keys %s* begin at the revision %d, want %d", prefix, got, want)
	}
}

func TestRemovedSpaceKeepsItsRevisionInSnapshots(t *testing.T) {
	s := newestStory(t)
	s.count()
	s.nextRevision()
	s.addAndRemove("/etcd/team")
	s.nextRevision()
	s.restart()
	for prefix, want := range map[string]int64{"/team/x": 2, "/team": 2, "": 2, "/team-b": 0, "/u": 0} {
		s.floorIs(prefix, want)
	}
	for i := range access.MaxSpaces + 1 {
		s.addAndRemove(fmt.Sprint("/s", i))
	}
	s.floorIs("/team/x", 2)

	s.write(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd"})
	s.count()
	s.floorIs("/team/x", 0)
}

func TestRemovedSpaceHidesMoreAfterARestartBelowLevel5(t *testing.T) {
	s := newStory(t)
	s.at.Level = 4
	s.count()
	s.nextRevision()
	s.addAndRemove("/etcd/team")
	s.nextRevision()
	s.floorIs("/team/", 2)
	if strings.Contains(string(s.saved()), "floors") {
		t.Error("the snapshot differs from that of 0.4.0")
	}
	s.restart()
	s.floorIs("/team/", 3)

	s.at.Level = feature.Newest
	GuessFloors(s.table, s.at.Nodes, true)
	s.nextRevision()
	s.restart()
	s.floorIs("/team/", 3)
}
