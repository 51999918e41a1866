package membership

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// When the addresses of a majority change, the log names addresses at which no leader can be elected. So the operator gives
// the new ones in Config.Members. A node that starts with another list than last time looks for the members at these
// addresses first (directory.go), and asks the leader to commit its own (move.go). That lasts, across restarts, until the
// log has the addresses of the list.
//
// A list that has not changed has no effect, so an old configuration does not undo a later move. A node that is alone, or
// has Config.Join, needs no list: it asks for its own address at every start.

// noList is the id of the member list of a node that has none. The ids of real lists are odd.
const noList cluster.ID = 2

// Pauses between two attempts to settle the addresses. They grow with the time since the start.
const (
	longestAddressPause = 2 * time.Second
	pauseAfterRefusal   = 10 * time.Second // the leader changes no other member while it checks an address
)

// addressBook brings the configured addresses into the log, and has the port use them meanwhile.
type addressBook struct {
	*local
	ask *asker

	directory directory
	unsettled []cluster.Member // addresses that the log may lack; set by planAddresses, then owned by settleAddresses
}

// planAddresses finds the members whose configured addresses the log may lack. begunAs has the ids of the cluster's first
// list.
func (b *addressBook) planAddresses(inLog []cluster.Member, begunAs []cluster.ID) error {
	if len(inLog) == 0 {
		return nil // this node has no data yet
	}
	last, pending, err := b.Store.MemberList()
	if err != nil {
		return err
	}
	list := listID(b.Members)
	if changed := list != last && (last != 0 || !anyFits(begunAs, list)); changed {
		pending = list != noList
		if err := b.Store.SetMemberList(list, pending); err != nil {
			return err
		}
	}
	switch {
	case list != noList && pending:
		b.unsettled = slices.Clone(b.Members)
		b.directory.prefer(b.Members)
	case len(b.Join) > 0, b.Pods != nil, len(inLog) == 1 && inLog[0].ID == b.Self.ID && !b.AnyPort && replaces(b.Self.Addr, inLog[0].Addr):
		b.unsettled = []cluster.Member{b.Self}
	}
	return nil
}

func listID(members []cluster.Member) cluster.ID {
	if len(members) < 2 {
		return noList
	}
	return cluster.NewID(members)
}

// replaces reports whether the address of a single node is to replace the one in its log. An address such as 0.0.0.0:2888
// does not replace one with the same port at which other machines may reach the node.
func replaces(own, inLog string) bool {
	host, port, _ := net.SplitHostPort(own)
	oldHost, oldPort, _ := net.SplitHostPort(inLog)
	if net.ParseIP(host).IsUnspecified() && port == oldPort {
		return net.ParseIP(oldHost).IsLoopback()
	}
	return own != inLog
}

// settleAddresses runs until the log has the addresses that planAddresses has found, or until Stop.
func (b *addressBook) settleAddresses() {
	if len(b.unsettled) == 0 {
		return
	}
	for start := time.Now(); ; {
		refused := false
		b.unsettled = slices.DeleteFunc(b.unsettled, func(m cluster.Member) bool {
			settled, err := b.settleAddress(m)
			if errors.Is(err, ErrRefused) {
				refused = true
				b.log.Warn("the member list does not have the address of this node yet", "address", m.Addr, "error", err)
			}
			return settled
		})
		if len(b.unsettled) == 0 {
			break
		}
		pause := min(peer.MinPause+time.Since(start)/20, longestAddressPause)
		if refused {
			pause = pauseAfterRefusal
		}
		if !sleep.For(b.ctx, pause) {
			return
		}
	}
	if list := listID(b.Members); list != noList {
		if err := b.Store.SetMemberList(list, false); err != nil {
			b.log.Warn("cannot note that the log has the addresses of cluster.members", "error", err)
		}
	}
}

// settleAddress reports whether the leader and this node list a member at its configured address, or the leader does not
// list it any more. If the member is this node, it asks the leader for the change.
func (b *addressBook) settleAddress(m cluster.Member) (settled bool, err error) {
	listed, err := b.ask.findAndAskLeader(peer.Request{Kind: peer.RequestIsMember, Member: cluster.Member{ID: m.ID}})
	if err != nil {
		b.log.Debug("no leader tells the address of a member", "member", m.ID, "error", err)
		return false, nil
	}
	if here, _ := b.find(m.ID); listed.Value == 0 || listed.Text == m.Addr && here.Addr == m.Addr {
		b.directory.forget(m.ID)
		return true, nil
	}
	if m.ID == b.Self.ID && listed.Text != m.Addr {
		_, err = b.ask.findAndAskLeader(peer.Request{Kind: peer.RequestMove, Member: m})
	}
	return false, err
}
