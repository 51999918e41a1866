package accounts

import (
	"maps"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// ruleVersions says whose rules have changed lately, so that a team that changes its rules does not make the servers judge
// the writes of others again. A change replaces the whole value.
type ruleVersions struct {
	Shared int64            `json:"shared"` // no rule outside the spaces has changed after this version
	Spaces map[string]int64 `json:"spaces"` // by name: the last change since then
}

// NoteRules records that a transaction has taken the rules from one version to the next. It has changed only the rules of
// the named spaces, or without a name any rule.
func (t *Table) NoteRules(spaces []string, from, to int64) {
	if len(spaces) == 0 {
		t.RuleVersions = nil
		return
	}
	next := &ruleVersions{Shared: from, Spaces: map[string]int64{}}
	if old := t.RuleVersions; old != nil {
		next.Shared, next.Spaces = old.Shared, maps.Clone(old.Spaces)
	}
	for _, name := range spaces {
		next.Spaces[name] = to
	}
	t.RuleVersions = next
}

// SameRules reports whether all changes of the rules after an earlier version are in spaces that a write does not touch.
func (t *Table) SameRules(version int64, op *sdk.Op) bool {
	v := t.RuleVersions
	if v == nil || version < v.Shared {
		return false
	}
	for i := range op.Ops {
		if !t.SameRules(version, &op.Ops[i]) {
			return false
		}
	}
	path := tree.TargetOf(op)
	s := t.SpaceOf(path)
	if s == nil {
		s = t.SpaceOfSetting(path)
	}
	if s == nil {
		info := op.Kind.Info()
		return !(info.Compound && info.Subtree) || t.spaceBelow(path) == nil
	}
	return v.Spaces[s.Name] <= version
}
