package tree

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// createOrReport creates a node. If only the parent's ACL forbids that, a writer with a role at that node or below learns
// that it exists. Programs such as HBase create their base node at every start, and continue only after that answer. The
// write fails with either code, so the choice needs no feature level.
func (w *write) createOrReport(op *sdk.Op) (sdk.Result, sdk.Code) {
	result, code := w.createOnTheWay(op)
	if code != sdk.CodeNoAuth || op.Mode.Sequential() || sdk.ValidatePath(op.Path) != nil {
		return result, code
	}
	roles, who := w.tree.roles, w.who.Identities
	if w.tree.nodes.find(op.Path) != 0 && !RolesRefuse(roles, who, op) && roles.LeadsTo(who, op.Path) {
		return result, sdk.CodeNodeExists
	}
	return result, code
}

// create makes a node. Clients observe the order of the checks.
func (w *write) create(op *sdk.Op) (sdk.Result, sdk.Code) {
	if code := w.checkMode(op); code != sdk.OK {
		return sdk.Result{}, code
	}
	above, _, ok := cut(op.Path)
	if !ok {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	acl := op.ACL
	if !w.inherits {
		acl, ok = w.resolveACL(op.ACL)
	}
	if !ok {
		return sdk.Result{}, sdk.CodeInvalidACL
	}
	parent := w.tree.nodes.find(above)
	if parent == 0 {
		return sdk.Result{}, sdk.CodeNoNode
	}
	if isSpaceRoot(w.tree, op.Path) && !op.Mode.Sequential() {
		acl = rootACL(acl, w.tree.nodes.entries(w.tree.nodes.at(parent)), w.who.Identities)
	} else if w.tree.counters.rootOf(above) != 0 && slices.Equal(acl, sdk.OpenACL()) { // most clients send it by default
		acl = w.tree.nodes.entries(w.tree.nodes.at(parent))
	}
	acl = w.tree.quotas.aclFor(above, w.who.Identities, acl)
	path, code := w.place(parent, op, acl)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	at := w.make(parent, path, op, acl)
	return sdk.Result{Path: path, Stat: w.tree.stat(at)}, sdk.OK
}

// checkMode knows the modes, that only createTTL makes nodes with a time to live and no others, and that an ephemeral needs
// a session to end with.
func (w *write) checkMode(op *sdk.Op) sdk.Code {
	switch ttl := op.Kind == sdk.OpCreateTTL; {
	case (op.Mode < 0 || op.Mode > sdk.ModeTTLSequential) && !op.Mode.EphemeralTTL():
		return sdk.CodeBadArguments
	case ttl != op.Mode.TTL():
		return sdk.CodeBadArguments
	case ttl && (op.TTL < 1 || op.TTL > maxTTL):
		return sdk.CodeBadArguments
	case ephemeral(op) && w.who.Session == 0:
		return sdk.CodeSessionExpired
	}
	return sdk.OK
}

// ephemeral reports whether the op makes an ephemeral. What createContainer makes is a container whatever its mode says,
// which counts for the name alone.
func ephemeral(op *sdk.Op) bool { return op.Mode.Ephemeral() && op.Kind != sdk.OpCreateContainer }

// place finds out under which path the node may stand below its parent.
func (w *write) place(at number, op *sdk.Op, acl []sdk.ACL) (path string, code sdk.Code) {
	parent := w.tree.nodes.at(at)
	path = op.Path
	if op.Mode.Sequential() {
		path = fmt.Sprintf("%s%010d", path, w.tree.nodes.creations(parent))
	}
	if !w.may(parent, path, sdk.PermCreate) &&
		!(w.parental && PermitsAt(w.tree.roles, w.tree.nodes.entries(parent), w.who.Identities, path, sdk.PermCreate)) {
		return "", sdk.CodeNoAuth
	}
	if sdk.ValidatePath(path) != nil {
		return "", sdk.CodeBadArguments
	}
	_, name := sdk.SplitPath(path)
	if path == rootPath || w.tree.nodes.child(at, name) != 0 {
		return "", sdk.CodeNodeExists
	}
	if parent.owner != 0 {
		return "", sdk.CodeNoChildrenForEphemerals
	}
	if meta := int64(len(name)) + ACLBytes(acl); !w.affords(path, growth{amount{1, int64(len(op.Data)), meta}, meta}) {
		return "", sdk.CodeQuotaExceeded
	}
	return path, sdk.OK
}

// make creates the node at a path where it may stand.
func (w *write) make(parent number, path string, op *sdk.Op, acl []sdk.ACL) number {
	t, owner := w.tree, number(0)
	if ephemeral(op) {
		owner = t.owners.acquire(w.who.Session)
	}
	_, name := sdk.SplitPath(path)
	at := t.nodes.make(parent, name, op.Data, revision{}, t.nodes.acls.acquire(acl), owner)
	n := t.nodes.at(at)
	n.czxid, n.ctime = w.at.Zxid, w.at.Time
	family := t.nodes.household(t.nodes.at(parent))
	w.note(undo{kind: sdk.Created, path: path, node: at, pzxid: family.pzxid})
	t.link(at, path, false)
	if l, ok := expiryOf(op); ok {
		t.expiries.give(at, l, owner != 0)
	}
	family.creations++
	family.pzxid = w.at.Zxid
	w.tell(sdk.Change{Kind: sdk.Created, Path: path, Data: t.nodes.data(n)}, n, Version{})
	w.track(at, 0)
	return at
}

// put sets the data of a node, or creates it with its parents, and attaches it to a lease. It needs the journal.
func (w *write) put(op *sdk.Op) (result sdk.Result, code sdk.Code) {
	if !ValidPut(op) {
		return result, sdk.CodeBadArguments
	}
	t := w.tree
	if op.Lease > 0 {
		if _, code = t.expiries.ofClient(w.who.Identities, op.Lease); code != sdk.OK {
			return result, code
		}
	}
	at := number(0)
	if !op.Mode.Sequential() {
		at = t.nodes.find(op.Path)
	}
	changes := op.Lease != sdk.KeepLease && op.Lease != t.holders.of(at)
	if changes && op.Lease > 0 && !t.leaseHasRoom(op.Lease, op.Path) {
		return result, sdk.CodeTooLarge
	}
	switch {
	case at == 0:
		result, code = w.createWithParents(op)
		at = t.nodes.find(result.Path)
	case changes && (t.nodes.at(at).owner != 0 || reserved(op.Path)):
		code = sdk.CodeBadArguments
	case changes && !w.may(t.nodes.at(t.nodes.at(at).parent), op.Path, sdk.PermDelete):
		code = sdk.CodeNoAuth
	default:
		result, code = w.setData(&sdk.Op{Path: op.Path, Data: op.Data, Version: sdk.AnyVersion})
		result.Path = op.Path
	}
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	if changes {
		t.hold(at, op.Lease)
	}
	return result, sdk.OK
}

// ValidPut reports whether a put has a path, modes and a lease that the tree may accept.
func ValidPut(op *sdk.Op) bool {
	path := op.Path
	if op.Mode.Sequential() {
		path += "0"
	}
	return (op.Mode == sdk.ModePersistent || op.Mode == sdk.ModePersistentSequential) && op.Lease >= sdk.KeepLease &&
		(op.Parents == sdk.ModePersistent || op.Parents == sdk.ModeContainer) && sdk.ValidatePath(path) == nil
}

func (w *write) createWithParents(op *sdk.Op) (result sdk.Result, code sdk.Code) {
	t := w.tree
	parent, end := t.nodes.root, 0 // the deepest parent that exists, and where its path ends
	for {
		length := strings.IndexByte(op.Path[end+1:], '/')
		if length < 0 {
			break
		}
		child := t.nodes.child(parent, op.Path[end+1:end+1+length])
		if child == 0 {
			break
		}
		parent, end = child, end+1+length
	}
	creates, ok := PutCreates(op, end, t.nodes.entries(t.nodes.at(parent)), &w.budget)
	if !ok {
		return result, sdk.CodeTooLarge
	}
	OpenNewSpace(t, op, creates)
	w.inherits, w.parental = len(op.ACL) == 0, w.budget.ForKeys
	last := len(creates) - 1
	for i := 0; i < last && code == sdk.OK; i++ {
		_, code = w.createOnTheWay(&creates[i])
	}
	w.parental = false
	if code == sdk.OK {
		result, code = w.create(&creates[last])
	}
	w.inherits = false
	return result, code
}

// PutCreates returns the creates of a put whose deepest existing parent is op.Path[:end] and has the given ACL. It reports
// false if too many parents are missing.
func PutCreates(op *sdk.Op, end int, inherited []sdk.ACL, budget *Budget) (creates []sdk.Op, ok bool) {
	acl := op.ACL
	if len(acl) == 0 {
		acl = inherited
	}
	for i := end + 1; i < len(op.Path); i++ {
		if op.Path[i] != '/' {
			continue
		}
		if len(creates) == sdk.MaxPutParents && !budget.ForKeys || !budget.Spend(1, int64(i)) {
			return nil, false
		}
		parent := sdk.Op{Kind: sdk.OpCreate, Path: op.Path[:i], ACL: acl, Mode: op.Parents}
		if op.Parents == sdk.ModeContainer {
			parent.Kind = sdk.OpCreateContainer
		}
		creates = append(creates, parent)
	}
	return append(creates, sdk.Op{Kind: sdk.OpCreate, Path: op.Path, Data: op.Data, ACL: acl, Mode: op.Mode}), true
}
