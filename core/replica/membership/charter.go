package membership

import (
	"encoding/binary"
	"fmt"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// keyCharter is the key in the meta store for the charter.
var keyCharter = []byte("GroveCharter")

// charter says which restored folders have founded a cluster; see restored.go. On disk and in the reply to
// peer.RequestCharter it has its fields in order, big endian. A node that was not restored has the zero value.
type charter struct {
	backup  cluster.ID // cluster.RestoredID of the backup and the member list
	id      cluster.ID // of the cluster; 0: not decided yet, and tickets has only the one of this node
	term    uint64     // in which the cluster begins
	tickets []ticket   // by the place of the member in the sorted list; 0: it is no founder
}

// ticket is a random number that tells a restored folder from all other folders of the same member.
type ticket uint32

// renewalBits are the bits of a ticket that change when its folder drops a charter.
const renewalBits ticket = 0xff

// renewed returns the next ticket of the same folder. It stays odd.
func (t ticket) renewed() ticket { return t&^renewalBits | (t+2)&renewalBits }

// isOfOtherFolder reports whether t is a ticket, and comes from another folder than own.
func (t ticket) isOfOtherFolder(own ticket) bool { return t != 0 && t&^renewalBits != own&^renewalBits }

const (
	charterHead = 3 * 8
	maxTickets  = (cluster.MaxText - charterHead) / 4 // that fit into a reply
)

// ticketAt returns the ticket of the member at a place, or 0.
func (c charter) ticketAt(place int) ticket {
	if place >= len(c.tickets) {
		return 0
	}
	return c.tickets[place]
}

func (c charter) encode() (data []byte) {
	for _, number := range []uint64{uint64(c.backup), uint64(c.id), c.term} {
		data = binary.BigEndian.AppendUint64(data, number)
	}
	for _, t := range c.tickets {
		data = binary.BigEndian.AppendUint32(data, uint32(t))
	}
	return data
}

// decodeCharter reads the result of encode. No data gives the zero value.
func decodeCharter(data []byte) (c charter, err error) {
	if len(data) == 0 {
		return c, nil
	}
	if len(data) < charterHead || len(data)%4 != 0 {
		return c, fmt.Errorf("the note of a restore has %d bytes, which this release cannot read", len(data))
	}
	number := binary.BigEndian.Uint64
	c = charter{backup: cluster.ID(number(data)), id: cluster.ID(number(data[8:])), term: number(data[16:])}
	for rest := data[charterHead:]; len(rest) > 0; rest = rest[4:] {
		c.tickets = append(c.tickets, ticket(binary.BigEndian.Uint32(rest)))
	}
	return c, nil
}
