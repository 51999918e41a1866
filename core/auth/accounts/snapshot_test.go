package accounts

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// escaped returns a text of a size that starts with a prefix. JSON needs six bytes for each further one.
func escaped(prefix string, size int) string { return prefix + strings.Repeat("&", size-len(prefix)) }

// reloads checks that a snapshot loads, and gives the same table.
func (s *story) reloads() {
	s.Helper()
	before := s.saved()
	loaded, err := Load(bytes.NewReader(before))
	if err != nil {
		s.Fatal(err)
	}
	if s.table = loaded; !bytes.Equal(s.saved(), before) {
		s.Error("the loaded table differs")
	}
}

func TestLargestEntriesLoad(t *testing.T) {
	s := newStory(t)
	s.at.Level = feature.Newest
	name := escaped("", access.MaxName)
	account := access.Request{Do: access.AddAccount, Name: name, Password: hash}
	for i := range access.MaxAccountLinks {
		account.Identities = append(account.Identities, sdk.Identity{Scheme: "x509", ID: escaped(fmt.Sprint(i), 1024)})
	}
	for i := range access.MaxAccountRoles {
		role := fmt.Sprintf("%0*d", access.MaxRoleName, i)
		s.must(super, access.Request{Do: access.AddRole, Name: role})
		account.Roles = append(account.Roles, role)
	}
	s.must(super, account)
	limited := func(grants []access.Grant) []sdk.Identity {
		return s.token(s.as(name), access.Request{Comment: name, Limit: &access.Limit{Grants: grants}})
	}
	var grants []access.Grant
	for i := range access.MaxGrants {
		grants = append(grants, grant(escaped(fmt.Sprint("/a/", i), access.MaxGrantBytes/access.MaxGrants))...)
	}
	limited(grants)
	s.must(super, access.Request{Do: access.ChangeRole, Name: account.Roles[0], Grants: grants})
	s.must(super, access.Request{Do: access.AddSpace, Name: "long", Path: escaped("/", access.MaxSpacePath)})

	const share = access.MaxStreamBytes / access.MaxAccountStreams
	s.must(super, setStream(name, escaped("/", share)))
	for i := range access.MaxAccountStreams - 1 {
		if i == access.MaxAccountStreams-2 {
			s.fails(limited(grant(escaped("/x", share+1))), setStream(""), "bytes of paths together")
		}
		s.must(limited(grant(escaped(fmt.Sprint("/", i), share))), setStream(""))
	}
	s.fails(super, setStream(name, escaped("/", share+1)), "bytes of paths together")
	s.reloads()
}

// The roots of keys and the floors of a former space have no limit but that of the tree.
func TestEntryOfAnySizeLoads(t *testing.T) {
	s := newStory(t)
	s.table.Keys = map[sdk.KeyRoot]access.KeyAccess{}
	former := formerSpace{Path: "/gone"}
	for i := range 1000 {
		root := sdk.KeyRoot(escaped(fmt.Sprint("/gone/", i), 250))
		s.table.Keys[root], former.Floors = access.KeyAccess{Changes: 1}, append(former.Floors, keyFloor{Root: root})
	}
	s.table.spaces.former = []formerSpace{former}
	s.reloads()
	saved := s.saved()
	copy(saved[4:], "\xff\xff\xff\xff")
	if _, err := Load(bytes.NewReader(saved)); err == nil {
		t.Error("an entry that is longer than the snapshot loads")
	}
}
