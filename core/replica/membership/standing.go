package membership

import (
	"fmt"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A node without data does not know the id of its cluster, so it asks the others on connections without names:
//
//	request  RequestStanding, of no cluster; After is the hash of the sender's member list; the id is that of the receiver,
//	         and the address is the id of the sender
//	reply    Done: the value is standing.id, and the text has standingFormat, perhaps with more behind it
const standingFormat = "%d %d %t" // stage, level and sameVoters

// stage says how far a member has come. The numbers are part of the protocol.
type stage int

const (
	undecided stage = 1 // it has no log, and only proposes an id
	decided   stage = 2 // it keeps its id, and has nothing that the others could lack
	withData  stage = 3 // it has entries, or may have voted
)

// standing is what a member tells a node without data.
type standing struct {
	member     string
	err        error // why the member has not answered; all below is then zero
	stage      stage
	id         cluster.ID // of its cluster, or the one that it proposes; 0: none yet
	level      uint64     // the feature level that it supports; a member with data may leave it 0
	sameVoters bool       // its log has the members of the asker's list, and all but the asker vote
}

// String describes the answer for a message.
func (s standing) String() string { return fmt.Sprintf("%s has %v", s.member, s.id) }

// answerStanding answers RequestStanding.
func (j *joiner) answerStanding(r peer.Request) peer.Reply {
	list, asker := cluster.ID(r.After), r.Member.Addr
	stage, id := undecided, cluster.ID(j.proposal.Load())
	if j.awaitsFounding() || j.Port.RaftAllowed() {
		stage, id = decided, j.Port.Cluster()
		if j.hasData() {
			stage = withData
		}
	}
	members := j.members()
	// The id does not fit a list of the members after a change, or a list that the configurations have kept through a restore.
	isKnown := list != noList && (list == listID(members) || list == listID(j.Members))
	if !j.Port.Cluster().Fits(list) && (stage != withData || !isKnown) {
		return refuseOtherCluster(list, j.Port.Cluster())
	}
	if reply, refused := j.refuseOtherNode(r.Member.ID); refused {
		return reply
	}
	sameVoters := listID(members) == list && !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Observer && m.ID != asker })
	return peer.Reply{Kind: peer.Done, Value: uint64(id), Text: fmt.Sprintf(standingFormat, stage, j.Level, sameVoters)}
}

// askOthers asks all other members of the configuration at once. The answers are sorted by member.
func (j *joiner) askOthers() answers {
	members := slices.SortedFunc(slices.Values(j.Members), cluster.ByID)
	members = slices.DeleteFunc(members, func(m cluster.Member) bool { return m.ID == j.Self.ID })
	return askAll(members, j.askStanding)
}

// askAll puts a question to several members at once. The answers have the order of the members.
func askAll(members []cluster.Member, ask func(cluster.Member) (standing, error)) answers {
	all := make(answers, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			s, err := ask(m)
			if err != nil {
				s = standing{err: explainOtherCluster(err)}
			}
			s.member = m.ID
			all[i] = s
		})
	}
	asking.Wait()
	return all
}

func (j *joiner) askStanding(m cluster.Member) (s standing, err error) {
	request := peer.Request{Kind: peer.RequestStanding, After: uint64(listID(j.Members)), Member: cluster.Member{ID: m.ID, Addr: j.Self.ID}}
	reply, err := j.Port.Ask(j.ctx, m.Addr, request, peer.QuickReply)
	if err != nil {
		return s, err
	}
	if id := refusingCluster(reply); j.isMemberOf(id, m) {
		return standing{stage: withData, id: id}, nil
	}
	if reply.Kind != peer.Done {
		return s, j.explainRefusal(m, reply)
	}
	s.id = cluster.ID(reply.Value)
	if _, err := fmt.Sscanf(reply.Text, standingFormat, &s.stage, &s.level, &s.sameVoters); err != nil {
		return s, fmt.Errorf("%s gives the unknown answer %q", m.Addr, reply.Text)
	}
	if peer.IsOldLevel(s.level) {
		return s, fmt.Errorf("%s: %w", m.ID, peer.ErrOldRelease)
	}
	return s, nil
}

// explainRefusal returns why a member has refused RequestStanding. A greeting names the cause better if the member is too
// old to know the request, or if its address leads to another one.
func (j *joiner) explainRefusal(m cluster.Member, refusal peer.Reply) error {
	if _, err := j.Port.AskAt(j.ctx, m, peer.Request{Kind: peer.RequestLevel}, peer.QuickReply); err != nil {
		return err
	}
	return errOfMember(refusal)
}

// refusingCluster returns the id that a refusal by another cluster names, or 0 for any other reply.
func refusingCluster(reply peer.Reply) cluster.ID {
	var id uint64
	if _, err := fmt.Sscanf(reply.Text, otherClusterText+"%x,", &id); err != nil || reply.Kind != peer.Refused {
		return 0
	}
	return cluster.ID(id)
}
