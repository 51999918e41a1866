package fsm

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxReusedEffects limits the buffer of effects that the machine keeps.
const maxReusedEffects = 1 << 16

// publish records the effects of a transaction in the history of their nodes, and then broadcasts them.
func (m *Machine) publish(by tree.Actor, effects []tree.Effect) {
	if len(effects) == 0 {
		return
	}
	effects = m.recordHistory(by, effects)
	if cap(effects) <= maxReusedEffects {
		m.effects = effects
	} else {
		m.effects = nil
	}
	m.broadcast(m.Time, by.Session, m.newDetails(by), effects)
}

// recordHistory appends the effects of writing the history. The nodes of leases have none, or their renewals would push out
// the history of other nodes. Their effects are the last of a transaction.
func (m *Machine) recordHistory(by tree.Actor, effects []tree.Effect) []tree.Effect {
	end := len(effects)
	for end > 0 && sdk.Below(effects[end-1].Path, sdk.LeasesRoot) && m.Level.Has(feature.Extensions) {
		end--
	}
	ofLeases := slices.Clone(effects[end:])
	return append(m.history.Record(m.Tree, m.stamp(), by, effects[:end]), ofLeases...)
}

// tellClients reports effects on the history, which the feed leaves out.
func (m *Machine) tellClients(effects []tree.Effect) {
	for i := range effects {
		m.clients.Changed(&effects[i])
	}
}

// roomFor returns the number of changes for which broadcast makes a list. It reports false if they do not fit the memory.
func (m *Machine) roomFor(effects []tree.Effect) (count int, fits bool) {
	if !tree.Condensed(effects) {
		return len(effects), true
	}
	data, weight := m.Tree.Footprint(), int64(0)
	for e := range tree.All(effects) {
		data, weight = data+tree.DeletedSize(e), weight+feed.Weight(&e.Change)
		if weight > feed.Room(m.feedLimits, data) || !m.spares(weight) {
			return 0, false
		}
	}
	return tree.Count(effects), true
}

// spares reports whether the memory that is really left holds a list of changes, and twice as much for its readers.
// feed.Room counts only the data, but sessions, rules and a snapshot take memory too.
func (m *Machine) spares(weight int64) bool {
	const always = 4 << 20
	return m.SpareMemory == 0 || weight <= max(m.SpareMemory/3, always)
}

// omit returns what the feed gets instead of effects that are too many. Members below feature level 9 cannot load that note
// from a snapshot, so the feed then begins after the transaction.
func (m *Machine) omit(effects []tree.Effect) []sdk.Change {
	_ = m.server.Notify(Notice{Kind: EffectsOmitted, Effects: effects})
	if !m.Level.Has(feature.Subscriptions) {
		m.Feed.Forget(m.Zxid)
		return nil
	}
	root := ""
	for e := range tree.All(effects) {
		if feed.Skip(e.Path) {
			continue
		}
		root = cmp.Or(root, e.Path)
		for !sdk.Below(e.Path, root) {
			root, _ = sdk.SplitPath(root)
		}
	}
	return []sdk.Change{{Kind: feed.Omitted, Path: cmp.Or(root, "/")}}
}

// broadcast reports the effects of a transaction to the clients, appends them to the feed, and clears them.
func (m *Machine) broadcast(time, session int64, known details, effects []tree.Effect) {
	count, fits := m.roomFor(effects)
	changes := slices.Grow(make([]sdk.Change, 0, 1), count) // a single change stays on the stack
	if !fits {
		changes = m.omit(effects)
	}
	rulesChanged, modulesChanged, counted := false, false, false
	held := int64(0) // the bytes that the state keeps for as long as the feed has the transaction
	for e := range tree.All(effects) {
		e.Private = IsPrivate(e.ACL)
		m.noteDeletedKey(&e.Change, e.ACL)
		m.forgetLease(e)
		m.clients.Changed(e)
		skipped := feed.Skip(e.Path)
		if !skipped {
			m.Subscriptions.Changed(e.Path, m.Zxid, m.Accounts)
		}
		if fits && !skipped {
			if e.Private {
				held += m.noteReaders(e, len(changes))
			}
			changes = append(changes, e.Change)
			if known.room > 0 || e.Counted != nil {
				changes[len(changes)-1].Previous = known.previous(e)
			}
		}
		rulesChanged = rulesChanged || sdk.Below(e.Path, RulesRoot)
		modulesChanged = modulesChanged || sdk.Below(e.Path, ModuleRoot)
		counted = counted || e.Counted != nil
	}
	if counted {
		_ = m.server.Notify(Notice{Kind: ValuesChanged, Effects: effects}) // it cannot fail
	}
	if len(changes) > 0 {
		t := sdk.Transaction{Zxid: m.Zxid, Time: time, Session: session, Changes: changes, Writer: known.writer, Note: known.note}
		feed.AppendWith(m.Feed, t, held+tree.TakeDroppedACLBytes(m.Tree)) // the earlier changes still have those ACLs
	}
	m.trimReaders()
	if rulesChanged {
		m.newRules(m.spacesOfRules(effects))
	} else if modulesChanged {
		m.notify(ModulesChanged, nil)
	}
	clear(effects) // the buffer must not keep data alive
	tree.Release(m.Tree)
}
