package core

import (
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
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
		most, _ := s.Accounts.Rights(who, op.Path)
		switch _, acl, _, ok := s.Tree.Get(at); {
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

// updateRules gives core/admit the rules as they are in a state. The caller holds the state.
func updateRules(door *admit.Door, s *fsm.State) {
	rules := make(map[string][]byte)
	for _, name := range s.Tree.Children(admit.RulesRoot) {
		rules[name], _, _, _ = s.Tree.Get(sdk.JoinPath(admit.RulesRoot, name))
	}
	door.UpdateWithAuthors(s.Rules, rules, s.Author)
}

// Denials lists the last writes that validators refused on this node, oldest first.
func (n *Node) Denials() []sdk.Denial { return n.door.Denials() }

// RulesFor is Rules without the reasons that a client with these identities may not see.
func (n *Node) RulesFor(who []sdk.Identity) []admit.RuleStatus { return n.door.RulesFor(who) }

// Rules lists the rules in force and how they do on this node.
func (n *Node) Rules() []admit.RuleStatus { return n.door.Rules() }
