package admit

import (
	"slices"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Cluster is the Nodes of a server. With other Nodes, every node counts as open.
type Cluster interface {
	Nodes
	// GetWithACL is Get, and also returns the ACL that the node has at that moment.
	GetWithACL(path string) (sdk.Node, []sdk.ACL)
}

// openCluster makes a Cluster of Nodes that are none.
type openCluster struct{ Nodes }

func (c openCluster) GetWithACL(path string) (sdk.Node, []sdk.ACL) { return c.Get(path), nil }

// targets follows the ACLs of the nodes that the operations of one write meet.
type targets struct {
	nodes   Cluster
	who     []sdk.Identity
	pending footprint.Pending    // nil: none
	changed map[string][]sdk.ACL // by the earlier operations of a multi
	early   bool                 // a pending write changes an ACL that was asked for
}

// eachACL calls visit with the ACL that protects the data of each operation at the given places. That is nil for an
// operation without data, and for a node that does not exist.
func (t *targets) eachACL(op *sdk.Op, at []int, visit func(i int, acl []sdk.ACL)) {
	for place, i := 0, 0; i < len(at); place++ {
		each := part(op, place)
		if place == at[i] {
			visit(i, t.ofData(each))
			i++
		}
		if each.Kind.Info().Change == sdk.Created && i < len(at) {
			if t.changed == nil {
				t.changed = make(map[string][]sdk.ACL)
			}
			t.changed[createdKey(each)] = t.requested(each.ACL)
		}
	}
}

// createdKey returns the path of a create, and for a sequential one a key that stands for all its siblings.
func createdKey(op *sdk.Op) string {
	if op.Mode.Sequential() {
		return footprint.Parent(op.Path) + "//"
	}
	return op.Path
}

func (t *targets) ofData(op *sdk.Op) []sdk.ACL {
	if len(op.Data) == 0 {
		return nil
	}
	if op.Kind != sdk.OpSetData {
		return t.requested(op.ACL)
	}
	if acl, ok := t.changed[op.Path]; ok {
		return acl
	}
	if node, acl := t.current(op.Path); node.Present {
		return acl
	}
	return t.changed[footprint.Parent(op.Path)+"//"]
}

// requested returns the ACL of a create with the writer's logins in place of the scheme auth.
func (t *targets) requested(acl []sdk.ACL) []sdk.ACL {
	at := slices.IndexFunc(acl, func(entry sdk.ACL) bool { return entry.Scheme == "auth" && entry.Perms&sdk.PermRead != 0 })
	if at < 0 {
		return acl
	}
	resolved := slices.Clone(acl)
	for _, login := range logins(t.who) {
		resolved = append(resolved, sdk.ACL{Perms: acl[at].Perms, Identity: login})
	}
	return resolved
}

// obstacle returns the code with which the tree would refuse an operation at the moment, because of an ACL or because a node
// does or does not exist. Exists has the nodes that earlier operations of the multi have created or deleted.
func (t *targets) obstacle(r roles, op *sdk.Op, exists map[string]bool) sdk.Code {
	info, path := op.Kind.Info(), op.Path
	if info.Change == 0 {
		return sdk.OK
	}
	if info.OnParent {
		path = footprint.Parent(path)
	}
	if exists[path] {
		return sdk.OK // the client has chosen its ACL
	}
	switch node, acl := t.current(path); {
	case !node.Present:
		return sdk.CodeNoNode
	case !tree.Permits(effectiveACL(r, acl, tree.TargetOf(op)), t.who, info.Perm) && !tree.PermitsListed(acl, t.who, tree.TargetOf(op), info.Perm):
		return sdk.CodeNoAuth
	}
	if _, changed := exists[op.Path]; info.Change == sdk.Created && !op.Mode.Sequential() && !changed {
		if node, _ := t.current(op.Path); node.Present {
			return sdk.CodeNodeExists
		}
	}
	return sdk.OK
}

// firstObstacle returns the refusal of the first operation that has an obstacle, or nil.
func (t *targets) firstObstacle(r roles, write *sdk.Op) *sdk.Rejection {
	exists := make(map[string]bool)
	for place := range max(len(write.Ops), 1) {
		op := part(write, place)
		if code := t.obstacle(r, op, exists); code != sdk.OK {
			return &sdk.Rejection{Op: place, Code: code}
		}
		if kind := op.Kind.Info().Change; kind == sdk.Deleted || kind == sdk.Created && !op.Mode.Sequential() {
			exists[op.Path] = kind == sdk.Created
		}
	}
	return nil
}

// current returns a node and its ACL, and notes if a pending write changes them.
func (t *targets) current(path string) (sdk.Node, []sdk.ACL) {
	t.early = t.early || t.pending != nil && (t.pending.Changes(footprint.Key{Path: path, Aspect: footprint.ACL}) ||
		numbered(path) && t.pending.Changes(footprint.Key{Path: footprint.Parent(path), Aspect: footprint.Numbered}))
	return t.nodes.GetWithACL(path)
}
