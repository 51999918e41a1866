package fsm

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Grove changes the members in several steps, and ZooKeeper in one. A client that watches MembersPath expects one event,
// after which the node has the new members. So a reconfiguration begins with a Hold record. The machine then leaves the
// node alone until it applies the write that ends the reconfiguration, or until the hold times out.

// MembersPath is the node in which clients read the member list.
const MembersPath = "/zookeeper/config"

// IsMember reports whether the member list has a server.
func (s *State) IsMember(id string) bool {
	return slices.ContainsFunc(s.Roster.Members(), func(m sdk.Member) bool { return m.ID == id })
}

// MemberList returns the data and the stat of MembersPath.
func (s *State) MemberList() sdk.Result {
	data, _, stat, _ := s.Tree.Get(MembersPath)
	return sdk.Result{Data: data, Stat: stat}
}

// memberListOutdated reports whether MembersPath lacks a change of the members.
func (s *State) memberListOutdated() bool {
	list := s.MemberList()
	return string(list.Data) != s.Roster.Text(list.Stat.Mzxid)
}

// ApplyMembers applies a log entry that lists the members.
func (m *Machine) ApplyMembers(members []sdk.Member) {
	if !m.Roster.Enrol(members) {
		return
	}
	if m.Level.Has(feature.Epochs) {
		m.beginEpoch(0) // this may be the first change after a restore, and comes before the term of the next leader
	}
	m.writeMemberList()
}

// applyAnnounce records where clients reach a member. An empty address withdraws the last one, except at feature level 1,
// where it counts as an address.
func (m *Machine) applyAnnounce(t *txn.Txn) {
	var changed bool
	if t.Clients == "" && m.Level.Has(feature.WithdrawnAddress) {
		changed = m.Roster.Withdraw(t.Origin)
	} else {
		changed = m.Roster.Reach(t.Origin, t.Clients, t.Kind == txn.Publish)
	}
	if changed {
		m.writeMemberList()
	}
}

// applyInvite records which members get a vote once they have the log, and the other details that the change gives of them.
func (m *Machine) applyInvite(change *sdk.Reshape) {
	noted := m.Roster.Note(change)
	if invited := m.Roster.Invite(change); noted || invited {
		m.writeMemberList()
	}
}

// applyHold begins a hold with a timeout in milliseconds. A timeout of 0 ends the hold.
func (m *Machine) applyHold(timeout int64) {
	if timeout > 0 {
		m.HeldUntil = m.Steady + timeout
		return
	}
	m.HeldUntil = 0
	if m.memberListOutdated() {
		m.writeMemberList()
	}
}

// finishReconfig applies the write that ends a reconfiguration, whose steps are already in the log, and returns the member
// list. If the reconfiguration has changed nothing, it writes the list all the same, as ZooKeeper does, so that watches
// fire.
func (m *Machine) finishReconfig(change *sdk.Reshape) sdk.Message {
	m.HeldUntil = 0
	unwritten := m.MemberList().Stat.Mzxid == change.Version
	if m.Roster.Note(change) || m.Level.Has(feature.AtomicMemberList) && (unwritten || m.memberListOutdated()) {
		m.writeMemberList()
	}
	return sdk.Message{Zxid: m.Zxid, Result: m.MemberList()}
}

// writeMemberList writes the members to MembersPath in a transaction of its own, unless a hold is in force. The first
// members of a cluster take no zxid and cause no event. Nor do any while the cluster follows an ensemble, which owns all
// zxids.
func (m *Machine) writeMemberList() {
	if m.HeldUntil > m.Steady {
		return
	}
	silent := m.Time == 0 || m.Migration.Follows()
	if !silent {
		m.Zxid++
	}
	op := sdk.Op{Kind: sdk.OpSetData, Path: MembersPath, Data: []byte(m.Roster.Text(m.Zxid)), Version: sdk.AnyVersion}
	_, code, effects := m.Tree.Write(m.stamp(), superuser, &op, m.effects[:0])
	if code != sdk.OK {
		panic(fmt.Sprintf("members cannot be written to %s: %v", MembersPath, code))
	}
	if m.Level.Has(feature.AtomicMemberList) {
		m.Tree.Unversion(MembersPath, effects)
	}
	if !silent {
		m.publish(tree.Actor{}, effects)
	}
	m.effects = effects
}
