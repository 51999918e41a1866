package fsm

import (
	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// applyWrite applies a write if it is the next one of its session and its verdict still holds.
func (m *Machine) applyWrite(t *txn.Txn) {
	registration := m.Sessions.Get(t.Session)
	if registration == nil || registration.Epoch != t.Epoch {
		return // the session has ended or has moved to another connection, so no client waits for the reply
	}
	if t.Seq != registration.NextSeq || m.stale(t) { // a gap in the numbers means that an earlier write is missing
		m.clients.Skipped(t)
		return
	}
	registration.NextSeq++
	m.clients.Written(t, m.perform(t))
}

// stale reports whether the rules, or the nodes that they read, have changed since the validators judged a write.
func (s *State) stale(t *txn.Txn) bool {
	switch t.Op.Kind {
	case sdk.OpSync, sdk.OpCloseSession, sdk.OpReconfig:
		return false // validators do not judge these
	}
	if t.Rules > s.Rules || t.Rules < s.Rules && !s.Accounts.SameRules(t.Rules, &t.Op) {
		return true
	}
	guards, other := s.Unjudged(&t.Op, t.Guards)
	for i := range guards {
		if !s.Holds(&guards[i]) {
			return true
		}
	}
	return other
}

// Holds reports whether a guard holds in this state.
func (s *State) Holds(g *txn.Guard) bool {
	stat, exists := s.Tree.Stat(g.Path)
	return g.Holds(&stat, exists) && (g.Kind != txn.GuardBelow || !s.Tree.ChangedBelow(g.Path, g.Zxid))
}

// BrokenGuards returns what has changed since the validators judged a write that Apply has skipped. It returns nothing for
// a write that was skipped because an earlier one is missing.
func (s *State) BrokenGuards(t *txn.Txn) (changed []footprint.Key) {
	if registration := s.Sessions.Get(t.Session); registration == nil || registration.NextSeq != t.Seq {
		return nil
	}
	guards, other := s.Unjudged(&t.Op, t.Guards)
	if other {
		changed = footprint.Deciding(&t.Op)
	}
	for i := range guards {
		if !s.Holds(&guards[i]) {
			changed = append(changed, footprint.OfGuard(&guards[i]))
		}
	}
	return changed
}

// perform carries out a write and returns its reply. A write gets a zxid even if it fails. A sync only takes its place in
// the log.
func (m *Machine) perform(t *txn.Txn) sdk.Message {
	switch t.Op.Kind {
	case sdk.OpSync:
		return sdk.Message{Zxid: m.Zxid, Result: sdk.Result{Path: t.Op.Path}}
	case sdk.OpReconfig:
		return m.finishReconfig(t.Op.Members)
	}
	m.Zxid++
	if !m.Level.Has(feature.EphemeralTTL) {
		invalidateEphemeralTTL(&t.Op)
	}
	if t.Op.Kind == sdk.OpCloseSession {
		m.endSession(t.Session, false)
		return sdk.Message{Zxid: m.Zxid}
	}
	if m.Accounts.Version() > 0 && !m.Accounts.Valid(t.Identities) { // revoked after the write was proposed
		return sdk.Message{Zxid: m.Zxid, Code: sdk.CodeNoAuth}
	}
	if t.Op.Kind == sdk.OpGrantLease {
		refusal := m.checkLeaseRoom(t)
		if refusal != nil {
			return sdk.Message{Zxid: m.Zxid, Code: refusal.Code, Result: sdk.Result{Refusal: refusal}}
		}
	}
	if m.Level.Has(feature.KeyReadRights) {
		if why := RefuseKeyReads(&m.State, t.Identities, &t.Op); why != nil {
			refusal := &sdk.Refusal{Code: why.Code, Path: why.Path, Reason: why.Reason}
			return sdk.Message{Zxid: m.Zxid, Code: refusal.Code, Result: sdk.Result{Path: why.Path, Refusal: refusal}}
		}
	}
	by := tree.Actor{Session: t.Session, Identities: t.Identities, Absent: t.Op.Kind == sdk.OpKeys && !m.clients.Awaits(t)}
	by.Note = t.Op.Note
	if t.Op.Kind == sdk.OpRevokeLease && m.Level.Has(feature.OperatorLeases) {
		by.EndsSessions = m.Accounts.HasRight(t.Identities, access.RightSessions)
	}
	effects := m.effects[:0]
	if m.Accounts.Version() > 0 {
		effects = m.createFolders(t.Identities, &t.Op, effects)
	}
	result, code, effects := m.Tree.Write(m.stamp(), by, &t.Op, effects)
	if code == sdk.OK && !m.Holdings.Empty() {
		m.noteAttached(t.Identities, &t.Op)
	}
	if t.Op.Kind == sdk.OpGrantLease && code == sdk.OK {
		m.noteLease(t.Identities, result.Attributes.Lease)
	}
	if t.Op.Kind == sdk.OpRevokeLease && code == sdk.OK {
		_ = m.server.Notify(Notice{Kind: LeaseRevoked, Record: t, Effects: effects})
	}
	if t.Op.Kind == sdk.OpRecordImport && code == sdk.OK {
		m.tellClients(history.RecordImport(&m.history, m.Tree, m.stamp(), t.Op.Path, t.Op.Data))
	}
	if t.Op.Kind == sdk.OpKeys && code == sdk.OK {
		_ = m.server.Notify(Notice{Kind: KeysWritten, Record: t, Effects: effects})
	}
	m.publish(by, m.recordAuthors(t.Identities, effects))
	return sdk.Message{Zxid: m.Zxid, Code: code, Result: result}
}

// invalidateEphemeralTTL replaces that mode by an invalid one, so that the tree refuses it at feature level 1.
func invalidateEphemeralTTL(op *sdk.Op) {
	if op.Mode.EphemeralTTL() {
		op.Mode = -1
	}
	for i := range op.Ops {
		invalidateEphemeralTTL(&op.Ops[i])
	}
}

// superuser is the identity with which the machine itself writes.
var superuser = tree.Actor{Identities: []sdk.Identity{sdk.Super}}

// applySweep deletes a container or a node with a time to live, if it is still due.
func (m *Machine) applySweep(t *txn.Txn) {
	sweep := m.Tree.Sweep
	if m.Level.Has(feature.Extensions) {
		sweep = m.Tree.SweepWithLeases
	}
	effects, _ := sweep(m.nextStamp(), t.Op.Path, m.effects[:0])
	m.publishNext(effects, t)
	m.notify(SweepApplied, t)
}

// applyDiscard deletes a module that no rule named, unless the rules or the module have changed since.
func (m *Machine) applyDiscard(t *txn.Txn) {
	if t.Rules != m.Rules || m.stale(t) {
		return
	}
	m.Zxid++
	op := sdk.Op{Kind: sdk.OpDelete, Path: t.Op.Path, Version: sdk.AnyVersion}
	_, code, effects := m.Tree.Write(m.stamp(), superuser, &op, m.effects[:0])
	m.effects = effects
	if code == sdk.OK { // the delete fails if the node has got a child
		_ = m.server.Notify(Notice{Kind: NodeSwept, Record: t, Effects: effects})
		m.publish(tree.Actor{}, effects)
	}
}
