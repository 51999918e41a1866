package fsm

import (
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/session/sessiontable"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
)

// Machine applies log entries to a State. It is not safe for concurrent use.
type Machine struct {
	State

	// SpareMemory is the bytes that this server has left, or 0 if that is unknown. It decides only whether the server's own
	// feed keeps a large delete.
	SpareMemory int64

	feedLimits feed.Limits
	history    history.Keeper
	clients    Clients
	server     Server
	effects    []tree.Effect // a buffer that is empty between transactions
}

// New returns a machine with the state of a new cluster.
func New(feedLimits feed.Limits) *Machine {
	m := &Machine{feedLimits: feedLimits, clients: unobserved{}, server: unobserved{}}
	m.Replace(&State{
		Tree: tree.New(), Sessions: sessiontable.NewTable(), Roster: new(roster.Roster), Feed: feed.New(feedLimits),
		Accounts: accounts.New(), Calendar: new(tree.Calendar), Level: feature.First,
	})
	return m
}

// Observe sets who learns what the machine applies.
func (m *Machine) Observe(clients Clients, server Server) { m.clients, m.server = clients, server }

// Replace makes s the state of the machine, and notifies nobody. The caller must not use s afterwards.
func (m *Machine) Replace(s *State) {
	m.State = *s
	m.acls, m.loaded = aclLog{after: m.Zxid}, m.Zxid
	m.resetClosings()
	m.adoptHoldings()
	m.adoptSubscriptions()
	m.Tree.SetCalendar(m.Calendar)
	tree.SetRoles(m.Tree, m.Accounts)
	tree.Condense(m.Tree)
	m.Feed.SetCalendar(m.Calendar)
	m.Roster.SetLevel(uint64(m.Level))
	m.history.Calendar, m.history.Spaces = m.Calendar, m.Accounts
	m.keeper, m.history.Overflow = &m.history, m.tellClients
	m.reserveRules()
	m.adoptLevel()
}

// adoptLevel tells the tree, the accounts and the history which features the level has, and loads the history.
func (m *Machine) adoptLevel() {
	if m.history.CountsNames = m.Level.Has(feature.StoredBytes); m.history.CountsNames {
		tree.CountEverything(m.Tree)
	}
	if m.Level.Has(feature.SpaceBounds) {
		tree.SetSpaces(m.Tree, teamSpaces{&m.State})
	}
	if m.Level.Has(feature.WrittenACLs) {
		tree.LimitACLs(m.Tree)
	}
	m.history.Frugal, m.history.Ceiling = m.Level.Has(feature.HistoryRoom), m.HistoryCeiling
	m.history.Discreet = m.Level.Has(feature.SecretNames)
	m.history.TrimsAged = m.Level.Has(feature.QuietAging)
	m.history.KeepsACLs = m.Level.Has(feature.DeletedACLs)
	m.history.KeepsKinds = m.Level.Has(feature.DeletedKinds)
	m.history.KeepsImports = m.Level.Has(feature.ImportRecords)
	m.adoptOwners()
	accounts.SetLevel(m.Accounts, m.Level)
	accounts.GuessFloors(m.Accounts, m.Tree, m.Level.Has(feature.TeamKeys))
}

// prefetchBatch is the number of records whose nodes the tree loads into the processor's cache together.
const prefetchBatch = 32

// Apply applies a log entry, whose records a Decoder has decoded. It returns only errors of Server.Notify.
func (m *Machine) Apply(entry *batch.Entry, records []txn.Txn) error {
	records, steady := SplitClock(records)
	before := m.Time
	m.advanceClocks(entry.Time, steady)
	for group := range slices.Chunk(records, prefetchBatch) {
		var paths [prefetchBatch]string
		for i := range group {
			paths[i] = group[i].Op.Path
		}
		m.Tree.Prefetch(paths[:len(group)])
		for i := range group {
			m.enterTerm(entry.Term, before)
			if err := m.applyRecord(entry.Index, &group[i]); err != nil {
				return err
			}
			m.Storage().Settle()
		}
	}
	if len(records) > 0 {
		m.enterTerm(entry.Term, before) // the last record may have raised the level
	}
	return nil
}

// restoreRevisions is the number of revisions that counted subtrees skip after a restore. It is part of the log's format.
const restoreRevisions = 1_000_000_000

// applyRecord applies one record of the entry with the given index.
func (m *Machine) applyRecord(index uint64, t *txn.Txn) error {
	if m.Migration.Follows() && m.dropWhileFollowing(t) {
		return nil
	}
	switch t.Kind {
	case txn.Open, txn.Resume:
		m.applyOpen(t)
	case txn.Expire:
		m.applyExpire(t)
	case txn.Renew:
		m.applyRenew(t)
	case txn.Claim, txn.Admit:
		m.applyClaim(t)
		m.notify(ClaimApplied, t)
	case txn.Write:
		m.applyWrite(t)
	case txn.Sweep:
		m.applySweep(t)
	case txn.Lapse:
		m.applyLapse(t)
	case txn.Trim:
		m.applyTrim(t.Ceiling)
	case txn.Reserve:
		m.reserve.Capacity, m.reserve.Full = t.Capacity, t.Ceiling
	case txn.Discard:
		m.applyDiscard(t)
	case txn.Announce, txn.Publish:
		m.applyAnnounce(t)
	case txn.Invite:
		m.applyInvite(t.Op.Members)
	case txn.Hold:
		m.applyHold(t.Timeout)
	case txn.Raise:
		m.applyRaise(feature.Level(t.Level))
	case txn.Continue:
		if t.Above > m.Zxid {
			m.beginEpoch(t.Above)
		}
	case txn.Access:
		m.applyAccess(t)
	case txn.Subscribe:
		m.applySubscribe(t)
	case txn.Restore:
		tree.SkipRevisions(m.Tree, restoreRevisions)
	case txn.Migrate, txn.Import, txn.Follow:
		m.applyMigration(t)
	case txn.Compare:
		return m.server.Notify(Notice{Kind: CompareRequested, Index: index})
	case txn.Digest:
		return m.server.Notify(Notice{Kind: DigestReceived, Record: t})
	}
	return nil
}

// applyRaise starts a feature level. It rewrites the member list if the new level formats it differently.
func (m *Machine) applyRaise(level feature.Level) {
	if level <= m.Level {
		return
	}
	if !m.Level.Has(feature.AtomicMemberList) {
		m.Tree.Unversion(MembersPath, nil)
	}
	keepsReads := !m.Level.Has(feature.RuleReads) && level.Has(feature.RuleReads)
	if m.Level = level; level.Has(feature.StoredBytes) {
		m.adoptLevel()
	}
	if m.Roster.SetLevel(uint64(level)) {
		m.writeMemberList()
	}
	m.fixAuthors()
	if keepsReads {
		m.keepRuleReads()
	}
}

// notify sends a notice that cannot fail.
func (m *Machine) notify(kind NoticeKind, record *txn.Txn) {
	_ = m.server.Notify(Notice{Kind: kind, Record: record})
}
