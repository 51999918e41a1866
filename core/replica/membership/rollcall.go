package membership

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A restored node that has no cluster yet asks the members of its list:
//
//	request  RequestCharter, of no cluster; After is charter.backup; the id is that of the receiver, and the address is the
//	         id of the sender
//	reply    Done: the text is the receiver's charter. It has only the id if the receiver is no founder of its cluster

// presence is what a member tells a restored node.
type presence struct {
	charter
	member string
	err    error // why the member has not answered
}

// rollCall holds the answers of all members of a restore, in the order of their names.
type rollCall struct {
	all   []presence
	place int // of this node
}

// callRoll asks all other members at once.
func (f *founder) callRoll(own charter) rollCall {
	roll := rollCall{all: make([]presence, len(f.list)), place: f.place}
	var asking sync.WaitGroup
	for i, m := range f.list {
		p := &roll.all[i]
		p.member = m.ID
		if i == f.place {
			p.charter = own
		} else {
			asking.Go(func() { p.charter, p.err = f.askCharter(m, own.backup) })
		}
	}
	asking.Wait()
	return roll
}

// askCharter returns the charter of a member.
func (f *founder) askCharter(m cluster.Member, backup cluster.ID) (c charter, err error) {
	request := peer.Request{Kind: peer.RequestCharter, After: uint64(backup), Member: cluster.Member{ID: m.ID, Addr: f.Self.ID}}
	reply, err := f.Port.AskMember(f.ctx, m, request, peer.QuickReply)
	if err != nil {
		return c, err
	}
	if reply.Kind != peer.Done {
		return c, errOfMember(reply)
	}
	return decodeCharter([]byte(reply.Text))
}

func (r rollCall) own() charter { return r.all[r.place].charter }

// isReady reports whether a member has the same backup as this node, and no cluster.
func (r rollCall) isReady(p presence) bool { return p.id == 0 && p.backup == r.own().backup }

// charterForSelf returns a charter that has the ticket of this node, and is not hopeless.
func (r rollCall) charterForSelf() (c charter, found bool) {
	for _, p := range r.all {
		if p.id != 0 && p.backup == r.own().backup && p.ticketAt(r.place) == r.own().ticketAt(r.place) && !r.isHopeless(p.charter) {
			return p.charter, true
		}
	}
	return c, false
}

// holders returns the number of members that hold a charter, or belong to its cluster.
func (r rollCall) holders(c charter) (count int) {
	for _, p := range r.all {
		if p.id == c.id {
			count++
		}
	}
	return count
}

// isHopeless reports whether a charter can never get a majority, whatever the members that do not answer have done.
func (r rollCall) isHopeless(c charter) bool {
	possible := r.holders(c)
	for i, p := range r.all {
		if c.ticketAt(i) != 0 && p.id == 0 && (p.err != nil || p.ticketAt(i) == c.ticketAt(i)) {
			possible++
		}
	}
	return possible <= len(r.all)/2
}

// clusterToJoin returns the cluster that a majority has begun from the same backup without this member, or 0. If another
// folder of this member was a founder, this one belongs to a later restore.
func (r rollCall) clusterToJoin() cluster.ID {
	members, sameBackup, earlier := map[cluster.ID]int{}, map[cluster.ID]bool{r.own().backup: true}, map[cluster.ID]bool{}
	for _, p := range r.all {
		members[p.id]++
		sameBackup[p.id] = sameBackup[p.id] || p.backup == r.own().backup
		earlier[p.id] = earlier[p.id] || p.ticketAt(r.place).isOfOtherFolder(r.own().ticketAt(r.place))
	}
	for id, count := range members {
		if count > len(r.all)/2 && sameBackup[id] && !earlier[id] {
			return id
		}
	}
	return 0
}

// draft returns a charter with the tickets of the members that are ready, their number, and the place of the first.
func (r rollCall) draft() (c charter, ready, first int) {
	c = charter{backup: r.own().backup, tickets: make([]ticket, len(r.all))}
	for i, p := range r.all {
		if r.isReady(p) {
			c.tickets[i] = p.ticketAt(i)
			ready++
		}
	}
	return c, ready, slices.IndexFunc(r.all, r.isReady)
}

// describeAbsent says why members are not ready, and what the operator can do.
func (r rollCall) describeAbsent() string {
	var causes []string
	advice := "Restore the same backup on them, and start them"
	for _, p := range r.all {
		if p.id != 0 {
			advice = "To go back to this backup, restore it on them too. To keep their data, move the data folder of this node away, and restart it"
		}
		switch {
		case r.isReady(p):
		case p.err != nil:
			causes = append(causes, fmt.Sprintf("%s does not answer: %v", p.member, withNextStep(p.err)))
		case p.backup != 0 && p.backup != r.own().backup:
			causes = append(causes, p.member+" was restored from another backup, or with other --members, --until or --above")
		case p.id != 0:
			causes = append(causes, fmt.Sprintf("%s has the data of cluster %v", p.member, p.id))
		default:
			causes = append(causes, p.member+" has no data")
		}
	}
	return strings.Join(causes, "; ") + ". " + advice
}
