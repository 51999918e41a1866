package membership

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// This file is the leader's part of a change of addresses; addresses.go is that of the member.
//
// Raft changes one member at a time, and refuses a list that has an address twice. So in a swap the first member gets its
// new address with a zero before the port, as in 10.0.0.2:02888. Raft takes that for another address, and every member can
// connect to it. The leader removes the zero when the other member has moved.

// oldAddressTimeout is how long the leader waits for an answer at the old address of a member.
const oldAddressTimeout = time.Second

// move gives the member m the address at which it runs now.
func (c *changer) move(ctx context.Context, m cluster.Member, addr string) error {
	moved := m
	moved.Addr = c.unusedSpelling(m.ID, addr)
	if moved.Addr == m.Addr {
		return nil
	}
	if len(c.members()) > 1 {
		if err := c.checkMoved(ctx, m, addr); err != nil {
			return err
		}
	}
	if err := c.writeMember(moved, !m.Observer, 0); err != nil {
		return err
	}
	c.log.Info("a member has a new address", "member", m.ID, "address", addr, "old_address", m.Addr)
	return c.removeZeros()
}

// checkMoved is nil when the member m runs at addr, and no second node with its id runs at its old address. One node may
// answer at both.
func (c *changer) checkMoved(ctx context.Context, m cluster.Member, addr string) error {
	if _, err := c.ask.progress(ctx, cluster.Member{ID: m.ID, Addr: addr}); err != nil {
		return fmt.Errorf("the leader does not reach %s at %s: %w", m.ID, addr, err)
	}
	reply, err := c.Port.AskAt(ctx, m, peer.Request{Kind: peer.RequestAddress, Cluster: c.Port.Cluster()}, c.Scale.Of(oldAddressTimeout))
	if err == nil && reply.Text != addr && !isOtherCluster(errOf(reply)) {
		return errRunsTwice(m)
	}
	return nil
}

// isAddressOfOther reports whether the member list has an address for another member than id.
func (c *changer) isAddressOfOther(id, addr string) bool {
	return slices.ContainsFunc(c.members(), func(m cluster.Member) bool { return m.ID != id && m.Addr == addr })
}

// unusedSpelling returns the address with as many zeros before its port as make it differ from those of the other members.
func (c *changer) unusedSpelling(id, addr string) string {
	for c.isAddressOfOther(id, addr) {
		port := strings.LastIndexByte(addr, ':') + 1
		addr = addr[:port] + "0" + addr[port:]
	}
	return addr
}

// removeZeros takes the zeros out of every address that no longer needs them.
func (c *changer) removeZeros() error {
	for _, m := range c.members() {
		host, port, err := net.SplitHostPort(m.Addr)
		if err != nil || !strings.HasPrefix(port, "0") {
			continue
		}
		if m.Addr = net.JoinHostPort(host, strings.TrimLeft(port, "0")); !c.isAddressOfOther(m.ID, m.Addr) {
			if err := c.writeMember(m, !m.Observer, 0); err != nil {
				return err
			}
		}
	}
	return nil
}
