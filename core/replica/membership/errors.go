package membership

import (
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Errors of a change of the members. Except for ErrRefused, the leader has changed nothing.
var (
	// ErrRefused is in the error when the leader refuses, with its reason. Asking again does not help.
	ErrRefused = errors.New("refused by the leader")
	// ErrChanged is in the error when another change came first.
	ErrChanged = errors.New("the member list has changed")
	// ErrNoMajority is in the error when too few of the remaining voters answer and have nearly all of the log.
	ErrNoMajority = errors.New("the remaining voters would have no working majority")
	// ErrOtherCluster is in the error when the data folder or the configuration belongs to another cluster.
	ErrOtherCluster = errors.New("this node belongs to another cluster")
	// ErrRemoved is the reason why a node has no leader when it is not a member any more.
	ErrRemoved = errors.New("this node was removed from the cluster. To add it again, start it with a member's peer port in cluster.join, " +
		"and only itself in cluster.members; otherwise stop it and move its data folder away")

	// errBehind is the refusal of a vote for now.
	errBehind = errors.New("the member has not copied the log yet")
	errBusy   = errors.New("another change of the members is still running: try again later")
)

// otherClusterText begins the refusal of a node of another cluster. It is part of the protocol, so no other refusal may
// begin with it.
const otherClusterText = "this is cluster "

// refusals are the errors that another node recognizes. The beginning of the text that is sent is part of the protocol and
// never changes.
var refusals = []struct {
	err  error
	text string
}{
	{errBehind, "it has not got the log yet"},
	{ErrChanged, "the members have changed"},
	{ErrNoMajority, "no majority of the members that would be"},
}

// refuse makes a reply of an error.
func refuse(err error) peer.Reply {
	text := err.Error()
	for _, r := range refusals {
		if detail, ok := strings.CutPrefix(text, r.err.Error()); ok {
			text = r.text + detail
		}
	}
	return peer.Reply{Kind: peer.Refused, Text: text}
}

func refusef(format string, args ...any) peer.Reply { return refuse(fmt.Errorf(format, args...)) }

func refuseOtherCluster(its, this cluster.ID) peer.Reply {
	return refusef(otherClusterText+"%v, and not %v", this, its)
}

// errOf makes an error of the leader's reply; nil when the request was carried out.
func errOf(r peer.Reply) error {
	switch r.Kind {
	case peer.Done:
		return nil
	case peer.NotLeader:
		return peer.ErrNoLeader
	}
	if strings.HasPrefix(r.Text, otherClusterText) {
		return fmt.Errorf("%w: %s", ErrOtherCluster, r.Text)
	}
	for _, known := range refusals {
		if detail, ok := strings.CutPrefix(r.Text, known.text); ok {
			return fmt.Errorf("%w%s", known.err, detail)
		}
	}
	return fmt.Errorf("%w: %s", ErrRefused, r.Text)
}

// errOfMember makes an error of the reply of a node that was not asked as the leader.
func errOfMember(r peer.Reply) error {
	if err := errOf(r); !errors.Is(err, ErrRefused) {
		return err
	}
	return errors.New(r.Text)
}
