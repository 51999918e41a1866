package admit

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// UsualKeyRoot is the default root of etcd's keys. The commands assume it where they cannot ask a server.
const UsualKeyRoot = "/etcd"

// KeyNodes is implemented by Nodes that have keys of etcd. Among those, a node with null data is no key.
type KeyNodes interface {
	// HoldsKeys reports whether a path is at or below the root of a counted subtree.
	HoldsKeys(path string) bool
}

// keyRoots returns the roots of the counted subtrees, if the Nodes can list them.
func (d *Door) keyRoots() []string {
	if nodes, ok := d.keys.(interface{ KeyRoots() []string }); ok {
		return nodes.KeyRoots()
	}
	return nil
}

// matchesBelow reports whether a pattern matches some path below a root.
func matchesBelow(pattern, root string) bool {
	parts, names := strings.Split(pattern, "/"), strings.Split(root, "/")
	for i := 1; i < min(len(parts), len(names)); i++ {
		if parts[i] == "**" {
			return true
		}
		glob, err := sdk.ParseGlob("/" + parts[i])
		if err != nil || !glob.Match("/"+names[i]) {
			return false
		}
	}
	return len(parts) > len(names)
}

// tellOfKeys adds to the status of a rule what depends on the roots of etcd's keys.
func (d *Door) tellOfKeys(r *active, who []sdk.Identity, status *RuleStatus) {
	roots := d.keyRoots()
	status.Outdated = r.outdated(r.traits.usage, roots)
	forgotten := d.forgottenRoot(r.Rule, who, roots, false)
	if forgotten != "" {
		status.Weak, status.Upgradable, status.Accepted = forgotten, false, false
	}
}

// rootWarnings returns a warning for each rule in a write that forgets etcd's root, or stops checking the parents below it.
func (d *Door) rootWarnings(set *ruleset, who []sdk.Identity, write *sdk.Op) (warnings []sdk.Warning) {
	parts := 1
	if write.Kind == sdk.OpMulti {
		parts = len(write.Ops)
	}
	for place := range parts {
		op := part(write, place)
		if !makesRule(op) || len(warnings) == sdk.MaxWarnings {
			continue
		}
		path := strings.Clone(op.Path) // the write is only lent
		rule, err := ParseRule(strings.TrimPrefix(path, RulesRoot+"/"), op.Data)
		if err != nil {
			continue
		}
		reason := d.forgottenRoot(rule, who, d.keyRoots(), true)
		if slices.ContainsFunc(set.rules, func(was *active) bool { return was.Name == rule.Name && d.losesParents(set, who, was, rule) }) {
			reason = "the rule no longer sees the parent nodes of etcd keys: to check their names, match the keys below them"
		}
		if reason != "" {
			warnings = append(warnings, sdk.Warning{Validator: rule.Name, Reason: reason, Op: place, Path: path})
		}
	}
	return warnings
}

// forgottenRoot describes a pattern that seems to name keys without their root, or returns "". That is so if more of the
// pattern exists among the keys than outside. For a new rule it is enough that the tree has nothing but keys.
func (d *Door) forgottenRoot(r *Rule, who []sdk.Identity, roots []string, isNew bool) string {
	for _, pattern := range r.Paths {
		if slices.ContainsFunc(roots, func(root string) bool { return matchesBelow(pattern, root) || sdk.Below(root, pattern) }) {
			continue
		}
		for _, root := range roots {
			meant, deepest := "", d.existing(who, "", pattern)
			if isNew && deepest == 0 && d.hasOnly(root) {
				meant = root + pattern
			}
			for _, base := range []string{root, parent(sdk.KeyRoot(root).Path("key"))} { // with a leading slash, and without
				depth := d.existing(who, base, pattern)
				if depth > deepest {
					meant, deepest = base+pattern, depth
				}
			}
			if meant != "" && !slices.Contains(r.Paths, meant) {
				return shortLine(fmt.Sprintf("paths: the pattern %q matches no key of etcd, whose root is %s: for keys, write %q", pattern, root, meant))
			}
		}
	}
	return ""
}

// existing returns how many components of a pattern lead to a node below a base that a client may know of.
func (d *Door) existing(who []sdk.Identity, base, pattern string) (depth int) {
	for name := range strings.SplitSeq(pattern[1:], "/") {
		base += "/" + name
		if !d.nodes.Get(base).Present || !d.mayReadAll(who, base) {
			break
		}
		depth++
	}
	return depth
}

// hasOnly reports whether the top of the tree has only the server's own nodes, and the one that leads to a root.
func (d *Door) hasOnly(root string) bool {
	names, _ := d.nodes.Children("/")
	return !slices.ContainsFunc(names, func(name string) bool {
		path := "/" + name
		return path != sdk.GroveRoot && path != sdk.ZooKeeperRoot && !sdk.Below(root, path)
	})
}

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

// JudgesParent reports whether a rule in force sees the create of a parent of etcd's keys, if its paths match.
func (d *Door) JudgesParent(path string) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool { return r.seesParent(path) })
}

// seesParent reports whether the validator sees the create of a parent of etcd's keys. A parent counts as a child, and its
// name is a part of each key below it, except for the folder of the keys without a leading slash.
func (r *active) seesParent(path string) bool {
	asks := r.Builtin == "naming"
	if r.Module != "" && r.done() {
		module, ok := r.validator.(interface{ SeesParents() bool })
		asks = ok && module.SeesParents()
	}
	return r.Builtin == "size" || asks && !strings.HasSuffix(path, "/%-")
}

// showsParent is seesParent that waits for a module. If the module does not load, on_error decides about the parent.
func (c *call) showsParent(ctx context.Context, path string) bool {
	return c.rule.Module != "" && c.await(ctx) != nil || c.rule.seesParent(path)
}

// keyOps turns the operations of one write on nodes into those on keys. The first value of a parent creates a key, null data
// deletes one, and a parent comes and goes unseen.
type keyOps struct {
	*call
	written map[string]writtenKey // by the operations so far; nil unless the write is a multi
}

// writtenKey is what the earlier operations of a multi have made of a node.
type writtenKey struct {
	isParent bool
	acl      []sdk.ACL
	created  *sdk.WriteOp // the set that has become a create, or nil
}

// showKeys replaces the operations of the call by those on keys, of which none may be left.
func (c *call) showKeys(ctx context.Context) {
	k := keyOps{call: c}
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
		if shown != nil && !k.translate(ctx, op, shown) {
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
func (k *keyOps) translate(ctx context.Context, op *sdk.Op, shown *sdk.WriteOp) bool {
	switch change := op.Kind.Info().Change; {
	case change == sdk.ACLChanged:
		return true
	case change == sdk.Created && op.Data == nil: // the server makes no parent in these modes
		return op.Mode.Sequential() || op.Mode.Ephemeral() || op.Mode.TTL() || k.showsParent(ctx, op.Path)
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

// holdsKeys reports whether the rule sees the nodes below a path as keys.
func (v *view) holdsKeys(path string) bool {
	return v.keys != nil && path != "" && v.keys.HoldsKeys(path)
}

func (v *view) amongKeys(path string) bool { return v.holdsKeys(parent(path)) }

// HoldsKeys tells the validator size where it must count children in the tree after the write.
func (a *afterView) HoldsKeys(path string) bool { return a.before.holdsKeys(path) }

// peeker is implemented by KeyNodes that may know that a node exists, and not know its data, as in a replay.
type peeker interface{ Peek(path string) sdk.Node }

// peek returns a node in order to tell a key from a parent. The rule does not see its data.
func (v *view) peek(path string) (sdk.Node, []sdk.ACL) {
	if nodes, ok := v.keys.(peeker); ok {
		return nodes.Peek(path), nil
	}
	return v.nodes.GetWithACL(path)
}

// asKey returns a node, or none if it is only a parent of keys.
func (v *view) asKey(path string, node sdk.Node) sdk.Node {
	if node.Present && node.Data == nil && v.amongKeys(path) {
		return sdk.Node{}
	}
	return node
}

// guardedKeys is how many keys of one list are guarded by their data, for a write that deletes. Null data deletes a key
// without changing the list of its parent, so two such writes could otherwise each count on the key that the other deletes.
const guardedKeys = 64

// keySearch finds the children of one node that are keys, or have a key below them. The server deletes the other ones only
// some time after their last key.
type keySearch struct {
	view  *view
	after *afterView // nil: the search is in the tree before the write
	exact int        // how many more keys it guards by their data
}

// withKeys returns those children of a node that the rule sees.
func (v *view) withKeys(path string, names []string, after *afterView) []string {
	if len(names) == 0 || !v.holdsKeys(path) {
		return names
	}
	s := keySearch{view: v, after: after}
	if v.deletes {
		s.exact = guardedKeys
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !s.finds(sdk.JoinPath(path, name), true) })
	if v.err != nil {
		return nil
	}
	return names
}

// mayDeleteKey reports whether a write has a delete, or a set of null data.
func mayDeleteKey(op sdk.Op) bool {
	return op.Kind == sdk.OpDelete || op.Kind == sdk.OpSetData && op.Data == nil || slices.ContainsFunc(op.Ops, mayDeleteKey)
}

// finds reports whether there is a key at or below a path, and guards the answer. Listed means that the children of the
// path's parent are guarded.
func (s *keySearch) finds(path string, listed bool) bool {
	v := s.view
	last := s.lastWrite(path)
	if last != nil && storesData(last) && last.Data != nil {
		return true
	}
	if v.waits(path, footprint.Data) || v.waits(path, footprint.Children) {
		return false
	}
	node, _ := v.peek(path)
	if last == nil && node.Data != nil {
		s.guardKey(path, &node, listed)
		return true
	}
	names, pzxid := v.nodes.Children(path)
	children := childrenGuard(path, names, pzxid)
	if s.after != nil {
		names = s.after.withWritten(path, names)
	}
	if slices.ContainsFunc(names, func(name string) bool { return s.finds(sdk.JoinPath(path, name), false) }) {
		return true
	}
	v.guard(children, last == nil)
	if last == nil {
		v.guard(nodeGuard(path, &node), false)
	}
	return false
}

// guardKey guards that a key exists. Where it can, it lets other clients change the value meanwhile.
func (s *keySearch) guardKey(path string, node *sdk.Node, listed bool) {
	switch {
	case s.exact > 0 || node.Stat.NumChildren > 0:
		s.exact--
		s.view.guard(nodeGuard(path, node), true)
	case !listed:
		s.view.guard(txn.Guard{Kind: txn.GuardPresent, Path: path}, true)
	}
}

// lastWrite returns the last create, set or delete of a node that the search takes into account, or nil.
func (s *keySearch) lastWrite(path string) *sdk.Op {
	if s.after == nil {
		return nil
	}
	for _, op := range slices.Backward(s.after.ops[path]) {
		if op.Kind != sdk.OpSetACL {
			return op
		}
	}
	return nil
}

// lockName matches the last part of the key of a lock or an election: the ID of its lease. A stored key can have a suffix.
var lockName = regexp.MustCompile(`^([1-9a-f][0-9a-f]{0,15})(?:-hold-[0-9a-f]{16})?$`)

// leasedNodes is implemented by KeyNodes that know the leases of their nodes.
type leasedNodes interface {
	// LeaseOf returns the lease to which a node is attached, or 0.
	LeaseOf(path string) int64
}

// labelMark is in the node name of a label: an empty key whose name says something about another key, such as its flags.
const labelMark = "%00label-"

// emptyIsValue reports whether rules take empty data of the operation's key for a value.
func (v *view) emptyIsValue(op *sdk.Op) bool {
	name := op.Path[strings.LastIndexByte(op.Path, '/')+1:]
	return !strings.Contains(name, labelMark) && !v.isLockKey(op)
}

// isLockKey reports whether an operation writes a key that is named after its own lease. The Lock and Election services and
// etcd's client libraries queue with these keys. A client cannot give a lock a value, so its empty value counts as no data.
//
// The lease of an existing key needs no guard: it decides only about an empty value that is stored already.
func (v *view) isLockKey(op *sdk.Op) bool {
	keepsLease := op.Lease == sdk.KeepLease || op.Lease == 0 && op.Data == nil
	if op.Lease <= 0 && !keepsLease || op.Mode.Sequential() {
		return false
	}
	_, name := sdk.SplitPath(op.Path)
	match := lockName.FindStringSubmatch(name)
	if match == nil {
		return false
	}
	lease := op.Lease
	if nodes, ok := v.keys.(leasedNodes); ok && keepsLease {
		lease = nodes.LeaseOf(op.Path)
	}
	return match[1] == strconv.FormatInt(lease, 16)
}
