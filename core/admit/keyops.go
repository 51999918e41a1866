package admit

import (
	"strings"

	"github.com/grove-coordination/grove/core/internal/footprint"
	"github.com/grove-coordination/grove/sdk"
)

// mayBeOtherKind reports whether a set may create or delete a key, and the rule judges that.
func (r *Rule) mayBeOtherKind(op *sdk.Op) bool {
	if op.Kind != sdk.OpSetData || !r.isEdition2() {
		return false
	}
	if op.Data == nil {
		return r.hasKind("delete")
	}
	return r.hasKind("create")
}

// JudgesParent reports whether the rule sees the create of a parent of etcd's keys in edition 2. A parent counts as a
// child, and its name is a part of each key below it, except for the folder of the keys without a leading slash.
func (r *Rule) JudgesParent(path string) bool {
	return r.Builtin == "size" || r.Builtin == "naming" && !strings.HasSuffix(path, "/%-")
}

// keyOps turns the operations of one write on nodes into those on keys. The first value of a parent creates a key, null data
// deletes one, and a parent comes and goes unseen.
type keyOps struct {
	rule    *active
	view    *view
	written map[string]writtenKey // by the operations so far; nil unless the write is a multi
}

// writtenKey is what the earlier operations of a multi have made of a node.
type writtenKey struct {
	isParent bool
	acl      []sdk.ACL
	created  *sdk.WriteOp // the set that has become a create, or nil
}

// showKeys replaces the operations of the call by those on keys, of which none may be left.
func (c *call) showKeys() {
	k := keyOps{rule: c.rule, view: &c.view}
	ops := c.write.Ops
	for place, i := 0, 0; i < len(ops); place++ {
		op := part(c.op, place)
		var shown *sdk.WriteOp
		if place == c.at[i] {
			shown = &ops[i]
			i++
		}
		if shown == nil && !c.rule.covers(op) || !c.view.amongKeys(op.Path) {
			continue
		}
		if k.written == nil && c.write.Multi {
			k.written = make(map[string]writtenKey)
		}
		if shown != nil && !k.translate(op, shown) {
			shown.Kind = sdk.OpCheck // which changes nothing
		}
		k.note(op, shown)
	}
	kept := 0
	for i := range ops {
		kind := kindNames[ops[i].Kind.Info().Change]
		if kind != "" && c.rule.hasKind(kind) {
			ops[kept], c.at[kept] = ops[i], c.at[i]
			kept++
		}
	}
	c.write.Ops, c.at = ops[:kept], c.at[:kept]
}

// translate changes what the rule is shown of an operation. It reports false if the rule does not see it.
func (k *keyOps) translate(op *sdk.Op, shown *sdk.WriteOp) bool {
	switch change := op.Kind.Info().Change; {
	case change == sdk.ACLChanged:
		return true
	case change == sdk.Created && op.Data == nil: // the server makes no parent in these modes
		return k.rule.JudgesParent(op.Path) || op.Mode.Sequential() || op.Mode.Ephemeral() || op.Mode.TTL()
	case change == sdk.Deleted && op.Lease > 0 && k.written[op.Path].created != nil: // as for any new key with a lease
		created := k.written[op.Path].created
		created.Kind, created.Mode = sdk.OpCreateTTL, sdk.ModeTTL
		return false
	case change == sdk.Deleted || op.Data == nil:
		shown.Kind, shown.Key = sdk.OpDelete, k.view.emptyIsValue(op)
		return k.rule.judgesOnlyData() || !k.meet(op.Path, false).isParent
	case change == sdk.Changed && k.rule.traits.tellsCreates:
		met := k.meet(op.Path, true)
		if met.isParent {
			shown.Kind, shown.ACL = sdk.OpCreate, met.acl
		}
	}
	shown.Key = k.view.emptyIsValue(op)
	return true
}

// meet returns the node that an operation meets. It guards a parent, and a key only on request: to judge the delete of a
// key that has gone meanwhile does no harm.
func (k *keyOps) meet(path string, guardKey bool) writtenKey {
	if met, ok := k.written[path]; ok {
		return met
	}
	node, acl := k.view.peek(path)
	met := writtenKey{isParent: node.Present && node.Data == nil, acl: acl}
	if (guardKey || met.isParent) && !k.view.waits(path, footprint.Data) {
		k.view.guard(nodeGuard(path, &node), false)
	}
	return met
}

// note remembers what an operation makes of its node. Shown is nil if the rule does not match the operation.
func (k *keyOps) note(op *sdk.Op, shown *sdk.WriteOp) {
	if k.written == nil || !storesData(op) || op.Mode.Sequential() {
		return
	}
	next := writtenKey{isParent: op.Data == nil, acl: op.ACL}
	if op.Kind == sdk.OpSetData { // the node keeps its ACL
		next.acl = k.written[op.Path].acl
		if next.isParent && next.acl == nil {
			_, next.acl = k.view.peek(op.Path)
		}
	}
	if op.Kind == sdk.OpSetData && shown != nil && shown.Kind == sdk.OpCreate {
		next.created = shown
	}
	k.written[op.Path] = next
}
