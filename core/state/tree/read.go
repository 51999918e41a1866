package tree

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Read answers exists, getData, getACL, getChildren, getChildren2, getAllChildrenNumber, multiRead or an additional read
// for a reader with these identities; any other kind gets CodeUnimplemented, getEphemerals too: see [Tree.EphemeralsBelow].
// Paths are not validated: a bad one has no node, save that "" is the root, and that exists refuses a NUL. It does not
// allocate for exists and getData, nor for a list of children that was asked for since it last changed.
func (t *Tree) Read(who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	r := reader{t, who}
	if op.Kind.Info().Keeper {
		return (&keeperRead{reader: r}).request(op)
	}
	switch op.Kind {
	case sdk.OpMultiRead:
		return r.multiRead(op.Ops)
	case sdk.OpGetLease:
		return r.lease(op.Lease, op.Limit >= 0)
	}
	return r.read(op)
}

// reader answers the reads of one client, and checks its permissions.
type reader struct {
	tree *Tree
	who  []sdk.Identity
}

// maxMultiRead bounds what a multiRead gives, in bytes of data and names: a request of one frame could ask for the largest
// node 40,000 times. No client takes a reply that long: theirs is the limit of a frame, a megabyte or a few.
const maxMultiRead = 64 << 20

// multiRead answers getData and getChildren, each for itself; one that fails stands as an error among the others. What
// would give more than maxMultiRead is refused as what cannot be written down.
func (r reader) multiRead(ops []sdk.Op) (sdk.Result, sdk.Code) {
	for i := range ops {
		if !ops[i].Kind.Info().InMultiRead {
			return sdk.Result{}, sdk.CodeMarshallingError
		}
	}
	results := make([]sdk.OpResult, len(ops))
	size := 0
	for i := range ops {
		one, code := r.read(&ops[i])
		if size += sizeOf(&one, maxMultiRead); size > maxMultiRead {
			return sdk.Result{}, sdk.CodeMarshallingError
		}
		results[i] = sdk.OpResult{Kind: ops[i].Kind, Stat: one.Stat, Data: one.Data, Children: one.Children}
		if code != sdk.OK {
			results[i] = sdk.OpResult{Kind: sdk.OpError, Code: code}
		}
	}
	return sdk.Result{Multi: results}, sdk.OK
}

// sizeOf is how long data and names are with their lengths before them, or at least more than the limit.
func sizeOf(r *sdk.Result, limit int) int {
	size := 4 + len(r.Data)
	for _, name := range r.Children {
		if size += 4 + len(name); size > limit {
			break
		}
	}
	return size
}

// maxListed bounds a list of children, in bytes. The length of a reply, with its header and a stat, has 31 bits.
const maxListed = math.MaxInt32 - 128

// read is Read of one op.
func (r reader) read(op *sdk.Op) (sdk.Result, sdk.Code) {
	at, code := r.find(op)
	switch {
	case code != sdk.OK:
		return sdk.Result{}, code
	case op.Kind == sdk.OpListChildren:
		return r.page(at, op)
	}
	return r.answer(at, cmp.Or(op.Path, rootPath), op.Kind), sdk.OK
}

// find returns the node of a read, if the reader may have the answer.
func (r reader) find(op *sdk.Op) (number, sdk.Code) {
	t := r.tree
	info := op.Kind.Info()
	if !info.Reads || info.Perm == 0 {
		return 0, sdk.CodeUnimplemented
	}
	if op.Kind == sdk.OpExists && strings.IndexByte(op.Path, 0) >= 0 {
		return 0, sdk.CodeBadArguments
	}
	path := cmp.Or(op.Path, rootPath)
	most, least := t.roles.Rights(r.who, path)
	if op.Kind == sdk.OpExists && most&sdk.PermRead == 0 && t.roles.LeadsTo(r.who, path) { // clients look for missing parents so
		most |= sdk.PermRead
	}
	if op.Kind == sdk.OpGetACL && most&sdk.PermRead == 0 && (most&sdk.PermCreate != 0 || t.roles.LeadsTo(r.who, path)) {
		most |= sdk.PermRead // clients give a new node the ACL of its parent
	}
	at := t.nodes.find(op.Path)
	if at == 0 && most != 0 { // a client without any right must not learn which nodes exist
		return 0, sdk.CodeNoNode
	}
	if most&info.Perm == 0 ||
		!allows(t.roles, most, least, t.nodes.entries(t.nodes.at(at)), r.who, path, info.Perm) && !r.passes(at, path, op.Kind) {
		return 0, sdk.CodeNoAuth
	}
	if f := t.nodes.at(at).family; f != 0 && info.Lists && info.Reply.Children && t.nodes.families.at(f).listed > maxListed {
		return 0, sdk.CodeMarshallingError
	}
	return at, sdk.OK
}

func (r reader) answer(at number, path string, kind sdk.OpKind) sdk.Result {
	t := r.tree
	v := t.view(at)
	result := sdk.Result{Stat: v.stat()}
	switch kind {
	case sdk.OpGetData:
		result.Data = v.data
	case sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpFilteredList, sdk.OpListWithData:
		result.Children = r.visible(at, path)
	case sdk.OpGetAllChildrenNumber:
		result.Count = int32(min(r.descendants(at, path), math.MaxInt32))
	case sdk.OpGetNode:
		result.Data, result.Attributes = v.data, r.attributes(at)
		fallthrough
	case sdk.OpGetACL:
		result.ACL = v.acl.entries
		if !Allows(t.roles, v.acl.entries, r.who, path, sdk.PermAdmin) {
			result.ACL = masked(v.acl.entries)
		}
	}
	return result
}

// page answers listChildren for a node that the reader may read.
func (r reader) page(at number, op *sdk.Op) (sdk.Result, sdk.Code) {
	t := r.tree
	if op.Limit < 0 {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	parent := cmp.Or(op.Path, rootPath)
	names, left := t.nodes.list(t.nodes.at(at), true).after(op.After[strings.LastIndexByte(op.After, '/')+1:])
	limit, hidden := min(int(cmp.Or(op.Limit, sdk.MaxPage)), sdk.MaxPage, left), r.hidden(at, parent)
	page, size := make([]sdk.OpResult, 0, limit), 0
	for name := range names {
		full := len(page) == limit || size >= sdk.MaxPageBytes
		if full && hidden == nil {
			break
		}
		if hidden != nil && hidden(name) {
			left--
		} else if !full {
			child := sdk.OpResult{Kind: sdk.OpGetData, Code: sdk.CodeNoAuth, Path: sdk.JoinPath(parent, name)}
			if v := t.view(t.nodes.child(at, name)); Allows(t.roles, v.acl.entries, r.who, child.Path, sdk.PermRead) {
				child.Code, child.Stat, child.Data = sdk.OK, v.stat(), v.data
			}
			page, size = append(page, child), size+len(child.Path)+len(child.Data)
		}
	}
	return sdk.Result{Stat: t.stat(at), Multi: page, Count: int32(min(left-len(page), math.MaxInt32))}, sdk.OK
}

// leastLeasePaths is the bytes of paths that getLease may return in a small tree. Long paths can exceed all data.
const leastLeasePaths = 32 << 20

// lease answers getLease.
func (r reader) lease(id int64, withNodes bool) (sdk.Result, sdk.Code) {
	t := r.tree
	at, code := t.expiries.ofClient(r.who, id)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	result := leaseResult(t, at, id)
	if !withNodes {
		return result, sdk.OK
	}
	paths, ok := t.holders.attached(&t.nodes, id, max(leastLeasePaths, t.Footprint()))
	if !ok {
		return sdk.Result{}, sdk.CodeTooLarge
	}
	result.Children = slices.DeleteFunc(paths, func(path string) bool {
		most, _ := t.roles.Rights(r.who, path)
		return most == 0
	})
	return result, sdk.OK
}

// attributes returns what the Stat of a node does not show.
func (r reader) attributes(at number) *sdk.Attributes {
	t := r.tree
	l, expires := t.expiries.of(at)
	a := &sdk.Attributes{Sequence: t.nodes.creations(t.nodes.at(at)), TTL: l.ttl, Lease: t.holders.of(at), Container: expires && l.ttl == 0}
	if entry := t.counters.of(at); entry.Writes == 0 {
		a.Revision = entry.Modified
	}
	return a
}

// What the parts of a result take, in bytes.
const (
	listedBytes = 16  // a name in a list, whose text the lists of a node share
	partBytes   = 160 // an sdk.OpResult, or the details of a child
	pathBytes   = 128 // a path of usual length
)

// ResultSize returns about how many bytes a read of a session allocates, or keeps alive when the children change. The data
// of nodes is shared, and does not count. It visits only the nodes that the read names.
func ResultSize(t *Tree, session int64, who []sdk.Identity, op *sdk.Op) (bytes int64) {
	switch op.Kind {
	case sdk.OpMultiRead, sdk.OpKeeperMultiRead:
		for i := range op.Ops {
			bytes += partBytes + reader{t, who}.listSize(&op.Ops[i])
		}
		return bytes
	case sdk.OpGetEphemerals:
		return pathBytes * int64(len(t.owners.of(session)))
	case sdk.OpGetLease:
		_, code := t.expiries.ofClient(who, op.Lease)
		if code != sdk.OK || op.Limit < 0 {
			return 0
		}
		return pathBytes * int64(len(t.holders.byLease[op.Lease]))
	}
	return reader{t, who}.listSize(op)
}

// listSize returns ResultSize for a read of children or descendants, and 0 for any other.
func (r reader) listSize(op *sdk.Op) int64 {
	if !op.Kind.Info().Reply.Children && op.Kind != sdk.OpListChildren {
		return 0
	}
	at, code := r.find(op)
	if code != sdk.OK {
		return 0
	}
	nodes := &r.tree.nodes
	children := int64(nodes.children(nodes.at(at)))
	switch {
	case op.Kind == sdk.OpListRecursive:
		return int64(pathBytes+len(op.Path)) * min(nodes.extent(at).nodes, int64(max(op.Limit, 0)), sdk.MaxKeeperReadNodes)
	case op.Kind == sdk.OpListChildren && op.Limit > 0:
		return (partBytes + pathBytes) * min(children, int64(op.Limit), sdk.MaxPage)
	case op.Kind == sdk.OpListChildren:
		return (partBytes + pathBytes) * min(children, sdk.MaxPage)
	case op.WithStats || op.WithData:
		return partBytes * children
	}
	return listedBytes * children
}
