package fsm

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// This file applies the records of a migration from a ZooKeeper ensemble.

// dropWhileFollowing reports whether a record must have no effect because the data belongs to an ensemble.
func (m *Machine) dropWhileFollowing(t *txn.Txn) bool {
	switch t.Kind {
	case txn.Open, txn.Resume:
		m.clients.Opened(t, t.Session, nil)
		return true
	case txn.Write, txn.Expire, txn.Sweep, txn.Lapse, txn.Trim, txn.Discard, txn.Continue:
		return true
	}
	return false
}

// applyMigration applies an operator's step, or the leader's next record. It ignores a record that is out of sequence: the
// leader that proposed it did not know of another record.
func (m *Machine) applyMigration(t *txn.Txn) {
	f := t.Foreign
	if byOperator := t.Kind == txn.Migrate && f.Step.Asked(); !byOperator {
		if !m.Migration.Follows() || f.Place != m.Migration.Next {
			return
		}
		m.Migration.Next++
	}
	switch t.Kind {
	case txn.Migrate:
		m.applyStep(f)
	case txn.Import:
		for _, s := range f.Sessions {
			m.adoptSession(s.ID, s.Timeout)
		}
		for i := range f.Nodes {
			m.Tree.Plant((*tree.Foreign)(&f.Nodes[i]))
		}
	case txn.Follow:
		for i := range f.Followed {
			m.applyFollowed(&f.Followed[i])
		}
	}
	m.notify(MigrationAdvanced, nil)
}

// applyStep moves the migration to its next phase, if the step fits the present one.
func (m *Machine) applyStep(f *txn.Foreign) {
	migration := &m.Migration
	switch f.Step {
	case txn.StepStart:
		if migration.Phase > PhaseFinishing || migration.Phase == PhaseNone && !m.Empty() {
			return
		}
		// The new sequence number invalidates the records of an earlier start.
		*migration = Migration{Phase: PhaseCopying, From: strings.Clone(f.From), Next: (migration.Starts() + 1) << 32}
		m.beginCopy(0)
	case txn.StepCopy:
		migration.Phase = PhaseCopying
		m.beginCopy(f.Zxid)
	case txn.StepReady:
		migration.Phase = max(migration.Phase, PhaseFollowing)
		m.Feed, m.acls = feed.NewAfter(m.feedLimits, m.Zxid), aclLog{after: m.Zxid}
		m.resetClosings()
		m.Feed.SetCalendar(m.Calendar)
		m.restartSubscriptions()
	case txn.StepLeader:
		migration.epoch = max(migration.epoch, f.Zxid>>32)
		if migration.Phase == PhaseStopped {
			migration.Phase = PhaseFollowing // the ensemble runs again
		}
	case txn.StepVoters:
		migration.Voters = strings.Clone(f.From)
	case txn.StepStopped:
		if migration.Phase == PhaseFollowing {
			migration.Phase = PhaseStopped
		}
	case txn.StepFinish, txn.StepForce:
		if migration.Phase == PhaseStopped || migration.Phase == PhaseFollowing && f.Step == txn.StepForce {
			migration.Phase = PhaseFinishing
		}
	case txn.StepServe:
		m.takeOver()
	case txn.StepClose:
		if migration.Phase == PhaseServing {
			migration.Phase = PhaseClosed
		}
	}
}

// beginCopy replaces the data by that of an empty ensemble at a zxid. The members, the accounts and the
// subscriptions stay.
func (m *Machine) beginCopy(zxid int64) {
	m.Replace(&State{
		Tree: tree.New(), Sessions: sessiontable.NewTable(), Roster: m.Roster, Feed: feed.NewAfter(m.feedLimits, zxid),
		Calendar: tree.NewCalendar(m.Calendar.Ahead(m.Zxid + 1)), Zxid: zxid, Time: m.Time, Steady: m.Steady,
		Level: m.Level, Term: m.Term, Migration: m.Migration, Accounts: m.Accounts, Subscriptions: m.Subscriptions,
	})
	m.restartSubscriptions()
	m.notify(MigrationCopies, nil)
	m.writeMemberList()
}

// adoptSession adds a session of the ensemble. Its password derives from its id, as in ZooKeeper.
func (s *State) adoptSession(id, timeout int64) {
	if s.Sessions.Get(id) == nil {
		password := sdk.DerivedPassword(id)
		s.Sessions.Open(id, password[:], timeout)
	}
}

// LostSessions returns the sessions that own ephemeral nodes and do not exist, in ascending order. Only the data of an
// ensemble can have such nodes.
func (s *State) LostSessions() []int64 {
	return slices.DeleteFunc(s.Tree.Owners(), func(id int64) bool { return s.Sessions.Get(id) != nil })
}

// applyFollowed applies a transaction of the ensemble, unless the copy contains it.
func (m *Machine) applyFollowed(t *txn.Followed) {
	if t.Zxid <= m.Zxid {
		return
	}
	m.Zxid = t.Zxid
	if t.Timeout != 0 {
		m.adoptSession(t.Session, t.Timeout)
	}
	m.effects = m.Tree.Follow(tree.Stamp{Zxid: t.Zxid, Time: t.Time}, t.Session, t.Ops, m.effects[:0])
	if len(t.Ops) > 0 && t.Ops[0].Kind == sdk.OpCloseSession {
		m.Sessions.Close(t.Session)
	}
	if m.Migration.Phase != PhaseCopying {
		m.broadcast(t.Time, t.Session, details{}, m.effects) // the record names no writer, and the copy may be newer
	}
	tree.Release(m.Tree)
}

// takeOver ends the following: from now on the cluster serves clients and uses its own zxids.
func (m *Machine) takeOver() {
	m.Migration.Phase = PhaseServing
	m.Zxid = max(m.Zxid, m.Migration.epoch<<32)
	m.skipEnsembleEpochs()
	m.beginEpoch(0)
	m.history.Load(m.Tree)
	m.Accounts.NoteRules(nil, m.Rules, m.Zxid)
	m.Rules = m.Zxid
	m.reserveRules()
	m.notify(RulesChanged, nil)
	m.writeMemberList()
	m.notify(MigrationFinished, nil)
}

// skippedEpochs is the number of leaders that the ensemble may have had without this cluster's knowledge. Clients may have
// seen the first zxid of their epochs.
const skippedEpochs = 256

// skipEnsembleEpochs moves the zxid above those that clients may have seen at the ensemble.
func (s *State) skipEnsembleEpochs() {
	end := s.Zxid | (1<<32 - 1) // a client with a later zxid of this epoch has seen a transaction that the cluster lacks
	s.Feed.BeginEpoch(s.Zxid, end)
	s.Zxid = end + skippedEpochs<<32
}
