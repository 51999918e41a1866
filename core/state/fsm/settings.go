package fsm

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file keeps the rules, modules and policies of spaces in step with the roles.

// createFolders creates the missing parents of the rules, modules and policies that a role lets a client create. The client
// cannot do that under a closed root, and must not choose their ACLs. It appends the effects.
func (m *Machine) createFolders(who []sdk.Identity, op *sdk.Op, effects []tree.Effect) []tree.Effect {
	for i := range op.Ops {
		effects = m.createFolders(who, &op.Ops[i], effects)
	}
	if op.Kind.Info().Change != sdk.Created || !sdk.Below(op.Path, sdk.GroveRoot) || sdk.IsSuper(who) {
		return effects
	}
	folder, _ := sdk.SplitPath(op.Path)
	if _, least := m.Accounts.Rights(who, op.Path); least&sdk.PermCreate == 0 || !accounts.IsFolder(folder) {
		return effects
	}
	if _, exists := m.Tree.Stat(sdk.GroveRoot); !exists { // it inherits the ACL of the root, because frontends create nodes in it
		_, _, effects = m.Tree.Write(m.stamp(), superuser, &sdk.Op{Kind: sdk.OpPut, Path: sdk.GroveRoot}, effects)
	}
	if _, exists := m.Tree.Stat(folder); !exists {
		_, _, effects = m.Tree.Write(m.stamp(), superuser, &sdk.Op{Kind: sdk.OpPut, Path: folder, ACL: []sdk.ACL{readableByAll}}, effects)
	}
	return effects
}

// dropSettings deletes the rules and modules of a space that was removed. It leaves its policies and its history to the
// superusers, because their ACLs rely on the roles.
func (m *Machine) dropSettings(by tree.Actor, space *access.Space) {
	effects := m.effects[:0]
	for _, path := range accounts.RulesAndModules(m.Tree, space.Name) {
		_, _, effects = m.Tree.Write(m.stamp(), superuser, &sdk.Op{Kind: sdk.OpDeleteTree, Path: path}, effects)
	}
	for _, path := range accounts.Policies(m.Tree, space.Path) {
		op := sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: []sdk.ACL{readableByAll}, Version: sdk.AnyVersion}
		_, _, effects = m.Tree.Write(m.stamp(), superuser, &op, effects)
	}
	effects = m.recordAuthors(by.Identities, effects)
	m.publish(by, m.editAuthors(m.stamp(), func(a *accounts.Author) { a.LeaveSpace(space.Path) }, effects))
	m.broadcast(m.Time, 0, details{}, m.history.Seal(m.Tree, m.stamp(), func(path string) bool {
		prefix := "/" + space.Name + accounts.SpaceMark
		return sdk.Below(path, space.Path) || strings.HasPrefix(path, RulesRoot+prefix) || strings.HasPrefix(path, ModuleRoot+prefix)
	}))
}

// spacesOfRules returns the names of the spaces whose rules the effects change. It returns nil if they change another rule.
func (s *State) spacesOfRules(effects []tree.Effect) (names []string) {
	for i := range effects {
		if !sdk.Below(effects[i].Path, RulesRoot) {
			continue
		}
		space := s.Accounts.SpaceOfSetting(effects[i].Path)
		if space == nil {
			return nil
		}
		if !slices.Contains(names, space.Name) {
			names = append(names, space.Name)
		}
	}
	return names
}

// newRules gives the rules a new version. Only those of the named spaces have changed, or without a name any.
func (m *Machine) newRules(spaces []string) {
	m.Accounts.NoteRules(spaces, m.Rules, m.Zxid)
	if m.Rules = m.Zxid; len(spaces) == 0 {
		m.reserveRules()
	}
	m.notify(RulesChanged, nil)
}

// reserveRules tells the roles which rules operators have written.
func (s *State) reserveRules() {
	s.Accounts.Reserve(s.sharedRules(func(a *Author) bool { return a.Known && a.Operator }))
}

// sharedRules returns the names of the rules that belong to no space, and whose authors pass a test.
func (s *State) sharedRules(test func(*Author) bool) (names []string) {
	for _, name := range s.Tree.Children(RulesRoot) {
		if s.Accounts.SpaceOfSetting(sdk.JoinPath(RulesRoot, name)) == nil && test(new(s.Author(name))) {
			names = append(names, strings.Clone(name))
		}
	}
	return names
}

// warnOfRules tells the author of a new space which rules will not judge its writes.
func (s *State) warnOfRules(reply *access.Reply) {
	if names := s.sharedRules(func(a *Author) bool { return !a.Operator }); len(names) > 0 {
		warning := "these rules judge no write in a space, because their authors lack the right rules: " + strings.Join(names, ", ")
		reply.Warning = strings.TrimPrefix(reply.Warning+"; "+warning, "; ")
	}
}

// rulesEndedBy returns the rules that may judge writes below a path, and would not if it were a space.
func (s *State) rulesEndedBy(path string) []string {
	return slices.DeleteFunc(s.sharedRules(func(a *Author) bool { return !a.Operator }), func(name string) bool {
		var rule struct{ Paths []string }
		data, _, _, _ := s.Tree.Get(sdk.JoinPath(RulesRoot, name))
		_ = json.Unmarshal(data, &rule) // a node that is no rule judges nothing
		return !slices.ContainsFunc(rule.Paths, func(pattern string) bool {
			fixed, _, _ := strings.Cut(pattern, "*")
			return strings.HasPrefix(path+"/", fixed) || sdk.Below(fixed, path)
		})
	})
}
