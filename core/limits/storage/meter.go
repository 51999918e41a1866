// Package storage counts what each owner stores in the tree, and keeps one owner from using up the memory of all.
//
// An owner is a space, with its nodes, rules, modules and history. Three more owners have the rest: [Outside], the leases,
// and Grove's own nodes. All sizes are bytes as tree.Weight counts them, which are the same on all members.
//
// Any owner may fill nine tenths of the capacity. Then the [Reserve] notes what each one has, and lets each grow by an
// equal part of what is left. So the writes of a large owner go on too, as in a cluster that is nearly full at its upgrade.
// Apply enforces the parts, because the writes in flight can be larger than the whole reserve.
//
// The package is part of the replicated state, from feature level 6 on. It has no goroutine, clock or lock.
package storage

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// An owner has the path of its space as its name, or else one of these. No space can have such a path.
const (
	Outside = "/" // the nodes of clients outside all spaces
	leases  = sdk.LeasesRoot
	system  = sdk.GroveRoot // the other nodes in /grove and /zookeeper
)

// Meter measures and limits the owners of one state. It needs the lock of that state.
type Meter struct {
	Tree     *tree.Tree
	Accounts *accounts.Table
	History  *history.Keeper
	Holdings *holdings.Table
	Reserve  *Reserve
}

// OwnerOf implements history.Owners.
func (m Meter) OwnerOf(path string) string {
	if space := m.Accounts.SpaceOf(path); space != nil {
		return space.Path
	}
	switch space := m.Accounts.SpaceOfSetting(path); {
	case space != nil:
		return space.Path
	case sdk.Below(path, sdk.LeasesRoot):
		return leases
	case sdk.Below(path, sdk.GroveRoot), sdk.Below(path, sdk.ZooKeeperRoot):
		return system
	}
	return Outside
}

// HistoryQuota implements history.Owners.
func (m Meter) HistoryQuota(owner string) int64 {
	_, _, bytes := m.Accounts.Quota(owner)
	return bytes
}

// Stored returns all the bytes of an owner.
func (m Meter) Stored(owner string) int64 {
	return m.nodeBytes(owner) + history.WeightOf(m.History, owner)
}

// nodeBytes returns the bytes of an owner without its history.
func (m Meter) nodeBytes(owner string) int64 {
	switch owner {
	case leases:
		return m.sum(leases)
	case system:
		return m.sum(sdk.GroveRoot, sdk.ZooKeeperRoot) - m.sum(leases, history.EntriesRoot) - m.sum(m.Accounts.SettingsOfSpaces(m.Tree)...)
	case Outside:
		return tree.TotalWeight(m.Tree) - m.sum(sdk.GroveRoot, sdk.ZooKeeperRoot) - m.sum(m.Accounts.PathsOfSpacesIn(nil)...)
	}
	space := m.Accounts.SpaceOf(owner)
	return m.sum(owner) - m.sum(m.Accounts.PathsOfSpacesIn(space)...) + m.sum(accounts.RulesAndModules(m.Tree, space.Name)...)
}

// sum returns the bytes of some subtrees.
func (m Meter) sum(paths ...string) (total int64) {
	for _, path := range paths {
		total += tree.Weight(m.Tree, path)
	}
	return total
}

// owners returns all owners, in the same order on every member.
func (m Meter) owners() []string {
	all := []string{Outside, leases, system}
	for _, space := range m.Accounts.Spaces() {
		all = append(all, space.Path)
	}
	return all
}

// describe returns how a refusal names an owner.
func (m Meter) describe(owner string) string {
	switch owner {
	case leases:
		return "all leases"
	case system:
		return "Grove's own nodes"
	case Outside:
		return "the nodes outside spaces"
	}
	return "the space " + m.Accounts.SpaceOf(owner).Name
}
