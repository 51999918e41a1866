package core

import (
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

var _ admit.Cluster = nodes{}

// nodes shows the tree to core/admit.
type nodes struct{ store *store.Store }

// Get implements admit.Nodes: a node, whoever asks.
func (n nodes) Get(path string) sdk.Node {
	return store.Get(n.store, func(s *fsm.State) sdk.Node {
		data, _, stat, ok := s.Tree.Get(path)
		return sdk.Node{Present: ok, Stat: stat, Data: data}
	})
}

// Children implements admit.Nodes: names below a node, whoever asks.
func (n nodes) Children(path string) (names []string, pzxid int64) {
	n.store.View(func(s *fsm.State) {
		stat, _ := s.Tree.Stat(path)
		names, pzxid = s.Tree.Children(path), stat.Pzxid
	})
	return names, pzxid
}

// Allowed implements admit.Nodes.
func (n nodes) Allowed(who []sdk.Identity, op *sdk.Op) sdk.Code {
	at, perm := op.Path, sdk.PermWrite
	if op.Kind != sdk.OpSetData {
		at, perm = admit.RulesRoot, sdk.PermCreate
	}
	return store.Get(n.store, func(s *fsm.State) sdk.Code {
		most, least := s.Accounts.Rights(who, op.Path)
		switch _, acl, _, ok := s.Tree.Get(at); {
		case least&perm&sdk.PermCreate != 0 && !sdk.IsSuper(who): // Apply creates a missing parent
		case !ok && most != 0:
			return sdk.CodeNoNode
		case !s.Accounts.Permits(acl, who, op.Path, perm):
			return sdk.CodeNoAuth
		}
		return sdk.OK
	})
}

// GetWithACL implements admit.Cluster.
func (n nodes) GetWithACL(path string) (node sdk.Node, acl []sdk.ACL) {
	n.store.View(func(s *fsm.State) { node.Data, acl, node.Stat, node.Present = s.Tree.Get(path) })
	return node, acl
}

// FeatureLevel implements admit.Cluster.
func (n nodes) FeatureLevel() int { return int(n.store.Level()) }

// HoldsKeys implements admit.KeyNodes.
func (n nodes) HoldsKeys(path string) (holds bool) {
	n.store.View(func(s *fsm.State) {
		for root := range tree.CountedRoots(s.Tree) {
			holds = holds || sdk.Below(path, root)
		}
	})
	return holds
}

// LeaseOf returns the lease to which a node is attached, or 0.
func (n nodes) LeaseOf(path string) (lease int64) {
	n.store.View(func(s *fsm.State) { lease = s.Tree.Holder(path) })
	return lease
}

// KeyRoots returns the roots of the counted subtrees.
func (n nodes) KeyRoots() (roots []string) {
	n.store.View(func(s *fsm.State) {
		for root := range tree.CountedRoots(s.Tree) {
			roots = append(roots, root)
		}
	})
	return roots
}

// ViewAccounts lets core/admit ask the roles.
func (n nodes) ViewAccounts(read func(*accounts.Table)) {
	n.store.View(func(s *fsm.State) { read(s.Accounts) })
}

// Denials lists the last writes that validators refused on this node, oldest first.
func (n *Node) Denials() []sdk.Denial { return n.door.Denials() }

// RulesFor is Rules without the rules and the reasons that a client with these identities may not see.
func (n *Node) RulesFor(who []sdk.Identity) []admit.RuleStatus {
	return n.door.RulesFor(n.logins.complete(who))
}

// Rules lists the rules in force and how they do on this node.
func (n *Node) Rules() []admit.RuleStatus { return n.door.Rules() }
