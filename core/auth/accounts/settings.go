package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The settings of a space are its rules, its modules and the policies of its history. They are nodes below /grove.

// SpaceMark follows the name of a space in the names of its rules and modules. No other rule gets that name from a
// command or a route, and no space can be added while a node has its prefix.
const SpaceMark = ":"

// What one space may have. It does not count towards the limits of the cluster.
const (
	MaxSpaceRules       = 16
	maxSpaceRuleBytes   = 2 << 20
	maxSpaceModuleNodes = 1024
	maxSpaceModuleBytes = 32 << 20
	maxSpacePolicies    = 8
	maxSpacePolicyBytes = 64 << 10
)

// SpaceOfSetting returns the space whose rule or module has a node at a path, or nil. The space must not be changed.
func (t *Table) SpaceOfSetting(path string) *access.Space {
	for _, root := range [...]string{rulesRoot, modulesRoot} {
		if sdk.Below(path, root) {
			if space, _, marked := strings.Cut(childOf(root, path), SpaceMark); marked {
				return t.spaces.byName[space]
			}
		}
	}
	return nil
}

// childrenWith returns the paths of the children of a node whose names have a prefix.
func childrenWith(nodes *tree.Tree, parent, prefix string) (paths []string) {
	names := nodes.Children(parent)
	for at, _ := slices.BinarySearch(names, prefix); at < len(names) && strings.HasPrefix(names[at], prefix); at++ {
		paths = append(paths, parent+"/"+names[at])
	}
	return paths
}

// RulesAndModules returns the paths of the rules, and then of the modules, that have the name of a space.
func RulesAndModules(nodes *tree.Tree, space string) []string {
	return append(childrenWith(nodes, rulesRoot, space+SpaceMark), childrenWith(nodes, modulesRoot, space+SpaceMark)...)
}

// Policies returns the paths of the policies for the nodes at and below a path.
func Policies(nodes *tree.Tree, root string) []string {
	return slices.DeleteFunc(childrenWith(nodes, history.PoliciesRoot, history.Name(root)), func(policy string) bool {
		return !sdk.Below(subjectOf(history.PoliciesRoot, policy), root)
	})
}

// Allowance implements tree.Roles.
func (t *Table) Allowance(nodes *tree.Tree, path string) (subtrees []string, maxNodes, maxBytes int64) {
	if len(t.spaces.byName) == 0 || !sdk.Below(path, sdk.GroveRoot) {
		return nil, 0, 0
	}
	switch s := t.SpaceOfSetting(path); {
	case s != nil && sdk.Below(path, rulesRoot):
		return childrenWith(nodes, rulesRoot, s.Name+SpaceMark), MaxSpaceRules, maxSpaceRuleBytes
	case s != nil:
		return childrenWith(nodes, modulesRoot, s.Name+SpaceMark), maxSpaceModuleNodes, maxSpaceModuleBytes
	case sdk.Below(path, history.PoliciesRoot):
		if s = t.SpaceOf(subjectOf(history.PoliciesRoot, path)); s != nil {
			return Policies(nodes, s.Path), maxSpacePolicies, maxSpacePolicyBytes
		}
	}
	return nil, 0, 0
}

// checkNameIsFree refuses the name of a new space that would capture a rule or a module.
func (e *edit) checkNameIsFree(space string) *access.Error {
	if taken := RulesAndModules(e.at.Nodes, space); len(taken) > 0 {
		return failed(sdk.CodeNodeExists, "%.300s would belong to the space: delete it, or choose another name", taken[0])
	}
	return nil
}

// Reserve names the rules that operators have written. While the cluster has a space, only operators may read, change or
// remove them, whatever their ACLs say. The list follows from the tree, so a snapshot of the table does not have it.
func (t *Table) Reserve(rules []string) { t.reserved = rules }
