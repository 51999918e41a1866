package tree

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// ZooKeeper's setquota gives the nodes of a quota the open ACL, with which the client that it limits could lift it. So the
// open ACL has another meaning there: the nearest node above that is not open decides.

// MayChangeQuotas reports whether a client may make one write, as far as the write concerns quotas or their setting. The
// server asks before the write enters the log. Write still checks the ACL of the node itself.
func MayChangeQuotas(t *Tree, who []sdk.Identity, op *sdk.Op) bool {
	switch info := op.Kind.Info(); {
	case !info.Modifies || !ConcernsQuotas(op.Path):
		return true
	case op.Path == settingPath:
	case info.OnParent:
		parent, _ := sdk.SplitPath(op.Path)
		return t.quotas.permits(parent, who, info.Perm)
	default:
		return t.quotas.permits(op.Path, who, info.Perm)
	}
	for governed := range t.quotas.byPath { // the setting can lift all of them
		if !t.quotas.permits(quotaPath+governed+"/"+limitsName, who, sdk.PermWrite) {
			return false
		}
	}
	return t.quotas.permits(quotaPath, who, sdk.PermWrite)
}

// BypassesSuperuser reports whether a write would lift a superuser's quota without the permission to write its nodes: it
// deletes them through their parent, or it changes the setting while the root is not closed. Only a server that has a
// superuser asks, because elsewhere nobody could make such a write.
func BypassesSuperuser(t *Tree, who []sdk.Identity, op *sdk.Op) bool {
	quotas := &t.quotas
	switch {
	case sdk.IsSuper(who) || !op.Kind.Info().Modifies:
	case op.Path == settingPath:
		return quotas.complete && !quotas.rootIsClosed()
	case op.Kind == sdk.OpDelete: // the server refuses every deleteTree below /zookeeper
		_, ok := quotaNode(op.Path)
		return ok && t.nodes.find(op.Path) != 0 && !quotas.permits(op.Path, who, sdk.PermWrite)
	}
	return false
}

// rootIsClosed reports whether only superusers may do more than read "/". Otherwise a client may have given itself the
// nodes below /zookeeper/quota, or the root itself, so their ACLs do not show whom a superuser trusts.
func (t *quotaTable) rootIsClosed() bool {
	acl := t.nodes.entries(t.nodes.at(t.nodes.root))
	return len(acl) > 0 && !slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Perms&^sdk.PermRead != 0 })
}

// ConcernsQuotas reports whether a path is at or below /zookeeper/quota, or is that of the setting for all quotas.
func ConcernsQuotas(path string) bool { return path == settingPath || sdk.Below(path, quotaPath) }

// permits asks the deepest node on the way to path whose ACL does not give the permission to everybody.
func (t *quotaTable) permits(path string, who []sdk.Identity, perm sdk.Perm) bool {
	at := t.nodes.root
	decisive := t.nodes.entries(t.nodes.at(at))
	for name := range strings.SplitSeq(path[1:], "/") {
		if at = t.nodes.child(at, name); at == 0 {
			break
		}
		if acl := t.nodes.entries(t.nodes.at(at)); !Permits(acl, nil, perm) {
			decisive = acl
		}
	}
	return Permits(decisive, who, perm)
}

// aclFor returns the ACL that a new child of parent gets. Unless the root is closed, no node above can protect the
// quota of a superuser, so its nodes become read-only instead of open.
func (t *quotaTable) aclFor(parent string, who []sdk.Identity, acl []sdk.ACL) []sdk.ACL {
	if t.complete && sdk.Below(parent, quotaPath) && sdk.IsSuper(who) && slices.Equal(acl, sdk.OpenACL()) && !t.rootIsClosed() {
		return []sdk.ACL{readable}
	}
	return acl
}
