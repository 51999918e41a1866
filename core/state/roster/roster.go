package roster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
)

// Roster is the members of a cluster by id. The zero value is empty.
type Roster struct {
	members []member
	level   feature.Level // feature level of the cluster, see SetLevel; not saved
}

// member is a member, and what is known of it beside that.
type member struct {
	sdk.Member
	election  string // its second port, as whoever let it in gave it; "" for the same as the first, or none
	told      bool   // it has said itself where it listens for clients
	invited   bool   // it is an observer, and gets a vote when it has the log
	publishes bool   // it has asked for the addresses that members announce in the text
}

// Members lists the members, by id. The list is the caller's.
func (r *Roster) Members() []sdk.Member {
	list := make([]sdk.Member, len(r.members))
	for i, m := range r.members {
		list[i] = m.Member
	}
	return list
}

// Enrol takes over who the members are from now on, and reports whether the text has changed. Where they listen for
// clients is known from before, if at all: what members says of that is not looked at. A member that waits for its vote and
// gets it does not change the text.
func (r *Roster) Enrol(members []sdk.Member) bool {
	next := make([]member, len(members))
	for i, m := range slices.SortedFunc(slices.Values(members), func(a, b sdk.Member) int { return cmp.Compare(a.ID, b.ID) }) {
		m.Clients = ""
		next[i].Member = m
		if known := r.find(m.ID); known != nil {
			next[i].Clients, next[i].told, next[i].publishes = known.Clients, known.told, known.publishes
			next[i].invited = known.invited && m.Observer
			if known.Addr == m.Addr {
				next[i].election = known.election
			}
		}
	}
	before := r.Text(0)
	r.members = next
	return r.Text(0) != before
}

// Note takes over what a reconfiguration says of those who join beside their address, and reports whether that is news:
// their second port, which stands there as it was given, and where they listen for clients. Both count until a member says
// itself where it listens.
func (r *Roster) Note(change *sdk.Reshape) (news bool) {
	joining, _ := r.read(change)
	for _, text := range joining {
		said, err := parseLine(text)
		m := r.find(r.named(said.ID))
		if err != nil || m == nil || m.told || m.Addr != said.Addr {
			continue
		}
		was := *m
		m.election, m.Clients = cmp.Or(said.election, m.election), cmp.Or(said.Clients, m.Clients)
		news = news || *m != was
	}
	return news
}

// Reach records a member's address for clients, and whether the member asks to publish the addresses. It reports whether
// the text changes. It ignores an unknown member, and an address that is too long.
func (r *Roster) Reach(id, clients string, publishes bool) bool {
	m := r.find(id)
	if m == nil || m.told && m.Clients == clients && m.publishes == publishes || len(clients) > MaxText {
		return false
	}
	before := r.Text(0)
	m.Clients, m.election, m.told, m.publishes = clients, "", true, publishes
	return r.Text(0) != before
}

// Withdraw forgets the address for clients that a member has announced, and reports whether the text changes by that. A
// reconfiguration can give another one.
func (r *Roster) Withdraw(id string) bool {
	m := r.find(id)
	if m == nil || !m.told {
		return false
	}
	before := r.Text(0)
	m.Clients, m.told, m.publishes = "", false, false
	return r.Text(0) != before
}

// Announced is the address for clients that a member has announced, and whether it has announced any.
func (r *Roster) Announced(id string) (clients string, ok bool) {
	if m := r.find(id); m != nil && m.told {
		return m.Clients, true
	}
	return "", false
}

// Publishes reports whether a member has asked to publish the addresses for clients.
func (r *Roster) Publishes(id string) bool {
	m := r.find(id)
	return m != nil && m.publishes
}

// showsAnnounced reports whether the text has the addresses that members have announced. It has all or none of them,
// because Curator would replace its connect string with a part, and keep the last part when the list becomes empty.
func (r *Roster) showsAnnounced() bool {
	return !r.level.Has(feature.PublishedClients) || slices.ContainsFunc(r.members, func(m member) bool { return m.publishes })
}

func (r *Roster) find(id string) *member {
	i, ok := slices.BinarySearchFunc(r.members, id, func(m member, id string) int { return cmp.Compare(m.ID, id) })
	if !ok {
		return nil
	}
	return &r.members[i]
}

// Text is what stands in /zookeeper/config after the transaction version.
func (r *Roster) Text(version int64) string {
	var text strings.Builder
	numbers, showsAnnounced := r.numbers(), r.showsAnnounced()
	for i, m := range r.members {
		if m.told && !showsAnnounced {
			m.Clients = ""
		}
		text.WriteString(line(numbers[i], m))
		text.WriteByte('\n')
	}
	r.appendNames(&text, numbers)
	fmt.Fprintf(&text, "version=%x", version)
	return text.String()
}
