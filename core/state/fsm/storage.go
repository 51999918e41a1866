package fsm

import (
	"github.com/grove-coordination/grove/core/limits/storage"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
)

// Storage returns the meter for what each space stores. Below feature level 6 it counts no history.
func (s *State) Storage() storage.Meter {
	return storage.Meter{Tree: s.Tree, Accounts: s.Accounts, History: s.keeper, Holdings: s.Holdings, Reserve: &s.reserve}
}

// adoptOwners tells the tree and the history who owns their nodes, and loads the history.
func (m *Machine) adoptOwners() {
	var room tree.Room
	m.history.Owners = nil
	if m.Level.Has(feature.OwnedStorage) && m.Accounts.Counts().Spaces > 0 {
		room, m.history.Owners = m.Storage(), m.Storage()
	}
	tree.SetRoom(m.Tree, room)
	m.history.Load(m.Tree)
}

// changeOwners counts again what each owner has, after a space was added or removed.
func (m *Machine) changeOwners() {
	if m.Level.Has(feature.OwnedStorage) {
		m.reserve.Reset()
		m.adoptOwners()
	}
}
