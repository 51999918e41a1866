package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Grove's own nodes that roles concern.
const (
	rulesRoot   = sdk.GroveRoot + "/validators"
	modulesRoot = sdk.GroveRoot + "/modules"
	authorsRoot = sdk.ZooKeeperRoot + "/validators"
	quotasRoot  = sdk.ZooKeeperRoot + "/quota"
	membersPath = sdk.ZooKeeperRoot + "/config"
)

// rightsOnOwnNode is Rights for a path in /grove or /zookeeper. A node that has the data or the name of another node
// follows the rights on that one.
func (t *Table) rightsOnOwnNode(who []sdk.Identity, path string) (most, least sdk.Perm) {
	most, least = t.rightsOnData(who, path)
	switch {
	case !t.Valid(who):
		return 0, 0
	case sdk.IsSuper(who):
	case path == membersPath:
		if most |= sdk.PermRead; t.HasRight(who, access.RightMembers) { // clients read it to find the servers
			return most, least | sdk.PermRead
		} else if t.standing(who).limited {
			return sdk.PermRead, least & sdk.PermRead
		}
	case (sdk.Below(path, rulesRoot) || sdk.Below(path, modulesRoot)) && t.HasRight(who, access.RightRules):
		return sdk.PermAll, sdk.PermAll
	case IsFolder(path):
		if InTeam(t, who) { // the list has only what the client may read
			return sdk.PermRead, sdk.PermRead
		}
		if t.standing(who).limited {
			most, least = most&sdk.PermRead, least&sdk.PermRead
		}
		if isGuest(t, who) {
			return most | sdk.PermRead, least | sdk.PermRead
		}
	case sdk.Below(path, rulesRoot), sdk.Below(path, modulesRoot):
		return t.rightsOnRule(who, path, most, least)
	case sdk.Below(path, authorsRoot) && path != authorsRoot:
		if name := childOf(authorsRoot, path); !t.HasRight(who, access.RightRules) {
			rule, _ := t.rightsOnRule(who, rulesRoot+"/"+name, most, least)
			return most & rule, 0
		}
	case sdk.Below(path, history.PoliciesRoot):
		return t.rightsOnPolicy(who, subjectOf(history.PoliciesRoot, path), most, least)
	case sdk.Below(path, history.EntriesRoot):
		if subject := subjectOf(history.EntriesRoot, path); subject != "" && !sdk.Below(subject, history.Root) {
			if most, _ = t.Rights(who, subject); most != sdk.PermAll || t.SpaceOf(subject) != nil {
				most &= sdk.PermRead
			}
			return most, 0
		}
	case sdk.Below(path, quotasRoot):
		return t.rightsOnQuota(who, path[len(quotasRoot):], most), 0
	}
	return most, least
}

// IsFolder reports whether a path is that of a node in which teams keep their rules, modules or policies.
func IsFolder(path string) bool {
	return path == rulesRoot || path == modulesRoot || path == history.PoliciesRoot
}

// Filters implements tree.Roles.
func (t *Table) Filters(who []sdk.Identity, path string) bool {
	return t.Changes > 0 && (IsFolder(path) || path == authorsRoot || sdk.Below(path, quotasRoot) ||
		t.hasRanges(path) && !t.readsAllBelow(who, path))
}

// readsAllBelow reports whether roles let a client read all nodes below a path, whatever its ranges of keys are. It is false
// where Grove's own nodes may be.
func (t *Table) readsAllBelow(who []sdk.Identity, path string) bool {
	return path != "/" && !sdk.Below(path, sdk.GroveRoot) && !sdk.Below(path, sdk.ZooKeeperRoot) &&
		t.holdsBelow(who, path, sdk.PermRead) && len(t.Closed(who, path, sdk.PermRead)) == 0
}

// childOf returns the name of the child of root that is on the way to a path below root, or "" for root itself.
func childOf(root, path string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(path[len(root):], "/"), "/")
	return name
}

// subjectOf returns the path that a node of the history is about, or "".
func subjectOf(root, path string) string {
	subject, _ := history.Path(childOf(root, path))
	return subject
}

// rightsOnSettings returns the rights on a rule, a module or a policy that is about a subtree of a space. An owner has all
// of them, and whoever reads the subtree may read. No ACL is needed, so that one owner cannot lock out another.
func (t *Table) rightsOnSettings(who []sdk.Identity, subject string) (most, least sdk.Perm) {
	if most, least = t.rightsOnData(who, subject); most == sdk.PermAll && least&sdk.PermAdmin != 0 {
		return most, most
	}
	return most & sdk.PermRead, most & sdk.PermRead
}

// rightsOnRule returns the rights on a node of a rule or a module, for a client without the right rules. It gets those that
// the path has like any other.
func (t *Table) rightsOnRule(who []sdk.Identity, path string, most, least sdk.Perm) (sdk.Perm, sdk.Perm) {
	space := t.SpaceOfSetting(path)
	switch {
	case space != nil && strings.Count(path, "/") <= strings.Count(modulesRoot+"/module/chunk", "/"):
		return t.rightsOnSettings(who, space.Path)
	case space != nil, InTeam(t, who):
		return 0, 0
	case len(t.spaces.byName) > 0 && sdk.Below(path, rulesRoot) && slices.Contains(t.reserved, childOf(rulesRoot, path)):
		return 0, 0
	case t.standing(who).limited: // a grant on / is no right of operators
		return most & sdk.PermRead, least & sdk.PermRead
	}
	return most, least
}

// rightsOnPolicy returns the rights on the policy for a subject. Only superusers change one that includes a whole space.
func (t *Table) rightsOnPolicy(who []sdk.Identity, subject string, most, least sdk.Perm) (sdk.Perm, sdk.Perm) {
	switch {
	case subject == "":
	case t.SpaceOf(subject) != nil:
		return t.rightsOnSettings(who, subject)
	case t.spaceBelow(subject) != nil && (InTeam(t, who) || isGuest(t, who)): // an owner needs it to make an exception
		return sdk.PermRead, sdk.PermRead
	case t.spaceBelow(subject) != nil:
		return sdk.PermRead, 0
	case t.SpaceOfSetting(subject) != nil:
		return 0, 0
	}
	return most, least
}

// rightsOnQuota returns the rights on a node below /zookeeper/quota, whose path continues with rest. Only superusers
// change a quota that is in a space or includes one. Its use is for those who may read all that it counts.
func (t *Table) rightsOnQuota(who []sdk.Identity, rest string, most sdk.Perm) sdk.Perm {
	subject, name := sdk.SplitPath(rest)
	if name != "zookeeper_limits" && name != "zookeeper_stats" {
		if subject = rest; t.SpaceOf(subject) == nil {
			return most
		}
	}
	if t.SpaceOf(subject) == nil && t.spaceBelow(subject) == nil {
		return most
	}
	if there, _ := t.rightsOnData(who, subject); len(t.Closed(who, subject, sdk.PermRead)) == 0 {
		return there & sdk.PermRead
	}
	return 0
}

// Closed implements tree.Roles.
func (t *Table) Closed(who []sdk.Identity, path string, perm sdk.Perm) (roots []string) {
	if len(t.spaces.byName) == 0 || sdk.IsSuper(who) {
		return nil
	}
	if t.SpaceOf(path) != nil {
		if t.hasRanges(path) && !t.holdsBelow(who, path, perm) {
			return []string{path}
		}
		return nil
	}
	for root := range t.spaces.byPath {
		if parent, _ := sdk.SplitPath(root); !sdk.Below(root, path) || t.SpaceOf(parent) != nil { // the outer space stands for it
			continue
		}
		if most, _ := t.rightsOnData(who, root); most&perm == 0 {
			roots = append(roots, root)
		}
	}
	if sdk.Below(history.EntriesRoot, path) {
		roots = append(roots, history.EntriesRoot)
	}
	slices.Sort(roots)
	return roots
}

// whyNotOwnNode says why roles keep a client from one of Grove's own nodes, or returns "" if they say nothing about it.
func (t *Table) whyNotOwnNode(who []sdk.Identity, path string) string {
	switch {
	case t.SpaceOfSetting(path) != nil:
		return "the rules of a space belong to its owners, and to users with the right rules"
	case sdk.Below(path, rulesRoot), sdk.Below(path, modulesRoot):
		if InTeam(t, who) {
			return "this needs the right rules; the rules of a space have the names SPACE" + SpaceMark + "NAME"
		}
		return "this needs the right rules"
	case sdk.Below(path, history.PoliciesRoot):
		return "only the owners of a space set its history, and only administrators that of a path above it"
	case sdk.Below(path, history.EntriesRoot):
		return "the history of a node needs a role that grants read on the node"
	case sdk.Below(path, quotasRoot):
		return "only administrators set a quota in or above a space, and its use needs a role that grants read"
	}
	return ""
}
