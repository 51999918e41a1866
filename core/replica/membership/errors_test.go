package membership

import (
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Nodes of release 6535163 send and expect these texts. During a rolling upgrade both releases run in one cluster, so the
// texts must never change. The text behind them may.
func TestTextsOfTheProtocol(t *testing.T) {
	for _, test := range []struct {
		err  error
		text string
	}{
		{errBehind, "it has not got the log yet"},
		{ErrChanged, "the members have changed"},
		{ErrNoMajority, "no majority of the members that would be"},
	} {
		if got, want := refuse(fmt.Errorf("%w: detail", test.err)), (peer.Reply{Kind: peer.Refused, Text: test.text + ": detail"}); got != want {
			t.Errorf("%v is sent as %+v, want %+v", test.err, got, want)
		}
		got := errOf(peer.Reply{Kind: peer.Refused, Text: test.text + ": detail"})
		if !errors.Is(got, test.err) || errors.Is(got, ErrRefused) || got.Error() != test.err.Error()+": detail" {
			t.Errorf("%q is read as %v, want %v: detail", test.text, got, test.err)
		}
	}
}

// A node of release 6535163 recognizes a node of another cluster by the same text.
func TestTextOfAnotherCluster(t *testing.T) {
	want := peer.Reply{Kind: peer.Refused, Text: "this is cluster 0000000000000007, and not 0000000000000008"}
	if got := refuseOtherCluster(8, 7); got != want {
		t.Errorf("cluster 7 refuses cluster 8 with %+v, want %+v", got, want)
	}
	if got := errOf(want); !errors.Is(got, ErrOtherCluster) || got.Error() != ErrOtherCluster.Error()+": "+want.Text {
		t.Errorf("%q is read as %v, want ErrOtherCluster", want.Text, got)
	}
}

// Only the refusals above have a meaning for the node that asked. A node whose id begins with "cluster" belongs to the same
// cluster: both releases must see a refusal and no more, whichever of them sends it.
func TestOtherRefusals(t *testing.T) {
	this := &local{Config: &Config{Self: cluster.Member{ID: "cluster-1"}}}
	wrongNode, refused := this.refuseOtherNode("n2")
	if want := "this node is cluster-1, and not n2"; !refused || wrongNode.Text != want {
		t.Errorf("cluster-1 replies %+v to a request for n2, want %q", wrongNode, want)
	}
	for _, id := range []string{"", "cluster-1"} {
		if reply, refused := this.refuseOtherNode(id); refused {
			t.Errorf("cluster-1 replies %+v to a request for %q", reply, id)
		}
	}
	for _, text := range []string{wrongNode.Text, "this is cluster-1, and not n2", "n2 is not a member", ""} {
		reply := peer.Reply{Kind: peer.Refused, Text: text}
		if got := errOf(reply); !errors.Is(got, ErrRefused) || errors.Is(got, ErrOtherCluster) || got.Error() != "refused by the leader: "+text {
			t.Errorf("the leader refuses with %q, which is read as %v, want ErrRefused", text, got)
		}
		if got := errOfMember(reply); errors.Is(got, ErrRefused) || got.Error() != text {
			t.Errorf("a member refuses with %q, which is read as %v, want the text alone", text, got)
		}
	}
}

func TestRepliesWithoutARefusal(t *testing.T) {
	if err := errOf(peer.Reply{Kind: peer.Done, Text: "n1:2888"}); err != nil {
		t.Errorf("Done is read as %v, want nil", err)
	}
	if err := errOf(peer.Reply{Kind: peer.NotLeader, Text: "n1:2888"}); !errors.Is(err, peer.ErrNoLeader) {
		t.Errorf("NotLeader is read as %v, want ErrNoLeader", err)
	}
	if err := errOfMember(peer.Reply{Kind: peer.Done}); err != nil {
		t.Errorf("Done is read as %v, want nil", err)
	}
}
