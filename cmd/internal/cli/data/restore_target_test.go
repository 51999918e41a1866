package data

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

func memberList(list string) (members []cluster.Member) {
	for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		id, addr, _ := strings.Cut(text, "=")
		members = append(members, cluster.Member{ID: id, Addr: addr})
	}
	return members
}

// n3 was rescued, and still has the founders' list. The others have joined it at new addresses.
func TestAllMachinesRestoreTheSameMembers(t *testing.T) {
	const voters = "n1=x:1,n2=y:1,n3=c:1"
	for _, machine := range []restoreTarget{
		{node: "n1", members: memberList("n1=x:1"), join: []string{"y:1", "c:1"}},
		{node: "n2", members: memberList("n2=y:1"), join: []string{"x:1", "c:1"}},
		{node: "n3", members: memberList("n1=a:1,n2=b:1,n3=c:1")},
	} {
		if members, _, err := machine.chooseMembers(memberList(voters)); joinMembers(members) != voters {
			t.Errorf("%s restores for %v: %v", machine.node, members, err)
		}
	}
}

// The cluster began with n1, n2 and n3. Each case is a member's settings, and the voters of a backup.
func TestMembersOfARestore(t *testing.T) {
	const first, replaced, moved = "n1=a:1,n2=b:1,n3=c:1", "n1=a:1,n2=b:1,n4=d:1", "n1=a:1,n2=x:1,n3=c:1"
	const refused = "the settings do not list the members"
	for _, c := range []struct{ name, node, settings, join, voters, want string }{
		{"nothing has changed", "n1", first, "", first, first},
		{"the backup names no voters", "n1", first, "", "", first},
		{"a founder after a replacement", "n1", first, "", replaced, replaced},
		{"the member that has joined", "n4", "n4=d:1", "a:1 b:1", replaced, replaced},
		{"the member that was replaced", "n3", first, "", replaced, refused},
		{"a member that is newer than the backup", "n4", "n4=d:1", "a:1 b:1", first, "n4 needs no restore"},
		{"a member that joins other servers", "n4", "n4=d:1", "y:1", first, refused},
		{"the survivor of a rescue", "n3", first, "", "n3=c:1", "n3=c:1"},
		{"another member has moved with cluster.join", "n1", first, "", moved, moved},
		{"this member has moved with cluster.join", "n2", "n2=x:1", "a:1", moved, moved},
		{"another member has moved since the backup", "n1", moved, "", first, first},
		{"this member has moved since the backup", "n2", moved, "", first, first},
		{"all members have moved since the backup", "n2", "n1=x:1,n2=y:1,n3=z:1", "", first, "n1=x:1,n2=y:1,n3=z:1"},
		{"a newer member that knows only a minority of the voters", "n5", "n5=e:1", "a:1 d:1", first, refused},
		{"other names at other addresses", "n1", "n1=x:1,n2=y:1,n3=z:1", "", replaced, "n1=x:1,n2=y:1,n3=z:1"},
		{"a single server", "n1", "n1=a:1", "", first, refused},
	} {
		t.Run(c.name, func(t *testing.T) {
			target := restoreTarget{node: c.node, members: memberList(c.settings), join: strings.Fields(c.join)}
			members, _, err := target.chooseMembers(memberList(c.voters))
			if got := joinMembers(members); got != c.want && !strings.HasPrefix(fmt.Sprint(err), c.want) {
				t.Errorf("got %q and the error %v, want %q", got, err, c.want)
			}
		})
	}
}
