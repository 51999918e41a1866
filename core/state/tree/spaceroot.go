package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// A space owns its root. The server does not delete that node because it has become empty. If a client has deleted it, or
// its time has ended, the team can create it again, whatever the ACLs above it say.

// Spaces tells a tree where the spaces of teams begin, and keeps their nodes from blocking the leases of others. Its answers
// must be the same on every server.
type Spaces interface {
	// RootOf returns the root of the team's space that has a path, or "".
	RootOf(path string) string
	// CreatesInSpaceBelow reports whether a client may create nodes in a team's space whose root is at or below a path.
	CreatesInSpaceBelow(who []sdk.Identity, path string) bool
	// MayEvict reports whether the node at a path is a guest on a client's lease, and so does not keep it from ending that.
	MayEvict(who []sdk.Identity, lease int64, path string) bool
	// MayAbandon reports whether a client may end a lease although its roles do not let it delete the node at a path.
	MayAbandon(who []sdk.Identity, lease int64, path string) bool
}

// noSpaces stands for the spaces below feature level 6.
type noSpaces struct{}

func (noSpaces) RootOf(string) string                            { return "" }
func (noSpaces) CreatesInSpaceBelow([]sdk.Identity, string) bool { return false }
func (noSpaces) MayEvict([]sdk.Identity, int64, string) bool     { return false }
func (noSpaces) MayAbandon([]sdk.Identity, int64, string) bool   { return false }

// SetSpaces makes a tree ask the spaces from now on. A snapshot of the tree does not record that.
func SetSpaces(t *Tree, spaces Spaces) { t.spaces = spaces }

func isSpaceRoot(t *Tree, path string) bool { return path != "" && t.spaces.RootOf(path) == path }

// isRootKey reports whether a path is the root of a space and a key. Its node stays when the key is deleted.
func isRootKey(t *Tree, path string) bool { return isSpaceRoot(t, path) && IsCounted(t, path) }

// SpaceAllows reports whether a client has a permission at a path because a space owns its root, even if the ACL above the
// space refuses. A missing root counts as open, and a root that is a key decides about its own deletion.
func SpaceAllows(t *Tree, roles Roles, who []sdk.Identity, path string, perm sdk.Perm) bool {
	root := t.spaces.RootOf(path)
	if root == "" {
		return false
	}
	at := t.nodes.find(root)
	if at == 0 {
		return Allows(roles, sdk.OpenACL(), who, path, perm)
	}
	return perm == sdk.PermDelete && isRootKey(t, path) && Allows(roles, t.nodes.entries(t.nodes.at(at)), who, path, perm)
}

// OpenNewSpace changes the creates of a put so that no node of a space inherits an ACL from above the space.
func OpenNewSpace(t *Tree, put *sdk.Op, creates []sdk.Op) {
	root := t.spaces.RootOf(TargetOf(put))
	if len(put.ACL) > 0 || len(root) < len(creates[0].Path) {
		return
	}
	for i := range creates {
		if len(creates[i].Path) >= len(root) {
			creates[i].ACL = sdk.OpenACL()
		}
	}
}

// rootACL returns the ACL for the new root of a space. Many clients copy that of the parent, which may lock them out.
func rootACL(asked, parents []sdk.ACL, who []sdk.Identity) []sdk.ACL {
	if slices.Equal(asked, parents) && !Permits(asked, who, sdk.PermCreate) {
		return sdk.OpenACL()
	}
	return asked
}

// createOnTheWay creates a node. If the writer may not, but needs the node to reach its space, the server creates it
// instead. The writer then chooses neither its data, its ACL nor its end.
func (w *write) createOnTheWay(op *sdk.Op) (sdk.Result, sdk.Code) {
	result, code := w.create(op)
	if code != sdk.CodeNoAuth || len(op.Data) > 0 || op.Mode != sdk.ModePersistent && op.Mode != sdk.ModeContainer {
		return result, code
	}
	t := w.tree
	if t.nodes.find(op.Path) != 0 || !t.spaces.CreatesInSpaceBelow(w.who.Identities, op.Path) {
		return result, code
	}
	bare := sdk.Op{Kind: op.Kind, Path: op.Path, Mode: op.Mode, ACL: sdk.OpenACL()}
	if parent, _ := sdk.SplitPath(op.Path); !isSpaceRoot(t, op.Path) {
		_, bare.ACL, _, _ = t.Get(parent)
	}
	who, inherits := w.who, w.inherits
	w.who.Identities, w.inherits = []sdk.Identity{sdk.Super}, true
	result, code = w.create(&bare)
	w.who, w.inherits = who, inherits
	return result, code
}

// withoutSpaceRoots removes the containers that are roots of spaces from the paths that are due for a sweep. Only the
// leader asks for those, so this needs no feature level.
func withoutSpaceRoots(t *Tree, due []string) []string {
	return slices.DeleteFunc(due, func(path string) bool {
		if root, _, _ := t.roles.Quota(path); root != path {
			return false
		}
		l, _ := t.expiries.of(t.nodes.find(path))
		return l.ttl == 0
	})
}
