package membership

import (
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// The hash of a member list, and the ids of two installations of it.
const theList, ours, theirs cluster.ID = 0x1000000007, 0xA000000007, 0xB000000007

func down(member string) standing {
	return standing{member: member, err: errors.New(member + " is down")}
}

// A node without data trusts a majority of the others. It trusts fewer only if the members have changed and none
// contradicts.
func TestClusterToRejoin(t *testing.T) {
	has := func(member string, id cluster.ID) standing {
		return standing{member: member, stage: withData, id: id, sameVoters: true}
	}
	changed := func(member string, id cluster.ID) standing { return standing{member: member, stage: withData, id: id} }
	empty := standing{member: "n3", stage: undecided, id: theirs}
	const differ = "they belong to different clusters, so an address leads to another installation: " +
		"[n2 has 000000b000000007 n3 has 000000a000000007]"
	const few = "no majority of the other members is in the cluster: 1 of 2"
	for name, test := range map[string]struct {
		answers answers
		want    cluster.ID
		err     string
	}{
		"both agree":                      {answers{has("n2", ours), has("n3", ours)}, ours, "<nil>"},
		"the only other member":           {answers{has("n2", ours)}, ours, "<nil>"},
		"a stranger among four":           {answers{has("n2", theirs), has("n3", ours), has("n4", ours), has("n5", ours)}, ours, "<nil>"},
		"the other member was replaced":   {answers{changed("n2", ours), down("n3")}, ours, "<nil>"},
		"a stranger and a member":         {answers{has("n2", theirs), has("n3", ours)}, 0, differ},
		"the same with changed members":   {answers{changed("n2", theirs), changed("n3", ours)}, 0, differ},
		"a stranger and a new member":     {answers{has("n2", theirs), empty}, 0, few},
		"a stranger and a stopped member": {answers{has("n2", theirs), down("n3")}, 0, few + ": n3 is down"},
	} {
		if id, err := test.answers.clusterToRejoin(); id != test.want || fmt.Sprint(err) != test.err {
			t.Errorf("%s: %v and %v, want %v and %s", name, id, err, test.want, test.err)
		}
	}
}

// The first member draws the id and keeps it, the others follow it, and all follow a member that has decided.
func TestProposal(t *testing.T) {
	proposes := func(member string, id cluster.ID) standing { return standing{member: member, stage: undecided, id: id} }
	old := standing{member: "n3", stage: decided, id: theList}
	for name, test := range map[string]struct {
		self           string
		answers        answers
		proposed, want cluster.ID
	}{
		"the first keeps its proposal":     {"n1", answers{proposes("n2", theirs), down("n3")}, ours, ours},
		"the second follows the first":     {"n2", answers{proposes("n1", ours), down("n3")}, theirs, ours},
		"the second waits for the first":   {"n2", answers{down("n1"), proposes("n3", ours)}, 0, 0},
		"the first follows an old release": {"n1", answers{proposes("n2", ours), old}, ours, theList},
		"so does the second":               {"n2", answers{proposes("n1", ours), old}, ours, theList},
	} {
		if got := test.answers.proposal(test.self, theList, test.proposed); got != test.want {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
	for _, proposed := range []cluster.ID{0, theList} {
		if got := (answers{down("n2")}).proposal("n1", theList, proposed); got == theList || !got.Fits(theList) {
			t.Errorf("after %v the first member proposes %v, want a random id of the list", proposed, got)
		}
	}
}

// The error names each member that has not answered.
func TestErrorsOfAnswers(t *testing.T) {
	a := answers{down("n2"), {member: "n3", stage: undecided}, down("n4")}
	if err := a.errors(); a.answered() != 1 || fmt.Sprint(err) != "n2 is down; n4 is down" {
		t.Errorf("%d have answered, and the error is %v", a.answered(), err)
	}
}
