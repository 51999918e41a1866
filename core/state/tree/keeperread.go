package tree

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// keeperRead answers one request with reads of ClickHouse Keeper; see sdk/keeper.go. No write is applied meanwhile, so it
// counts its work and stops at the limits.
type keeperRead struct {
	reader
	nodes, bytes int
}

// spend counts nodes that the request looks at and bytes of its reply, and reports whether it is still within its limits.
func (k *keeperRead) spend(nodes, bytes int) bool {
	k.nodes, k.bytes = k.nodes+nodes, k.bytes+bytes
	return k.nodes <= sdk.MaxKeeperReadNodes && k.bytes <= sdk.MaxKeeperReadBytes
}

// request answers a read, or several.
func (k *keeperRead) request(op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.Kind != sdk.OpKeeperMultiRead {
		return k.one(op)
	}
	if !k.spend(len(op.Ops), 0) {
		return sdk.Result{}, sdk.CodeMarshallingError
	}
	results := make([]sdk.OpResult, len(op.Ops))
	for i := range op.Ops {
		part := &op.Ops[i]
		if !part.Kind.Info().InKeeperMultiRead {
			return sdk.Result{}, sdk.CodeMarshallingError
		}
		r, code := k.one(part)
		if code == sdk.CodeMarshallingError || !k.spend(0, sizeOf(&r, sdk.MaxKeeperReadBytes)) {
			return sdk.Result{}, sdk.CodeMarshallingError
		}
		results[i] = sdk.OpResult{Kind: part.Kind, Code: code, Stat: r.Stat, Data: r.Data, Children: r.Children, Details: r.Details}
	}
	return sdk.Result{Multi: results}, sdk.OK
}

// one answers a read that is no multiRead.
func (k *keeperRead) one(op *sdk.Op) (sdk.Result, sdk.Code) {
	t, path := k.tree, cmp.Or(op.Path, rootPath)
	at, code := k.find(op)
	switch {
	case code != sdk.OK:
		return sdk.Result{}, code
	case op.Filter > sdk.EphemeralChildren || op.Limit < 0:
		return sdk.Result{}, sdk.CodeBadArguments
	case op.Kind == sdk.OpListRecursive:
		return k.descend(at, path, int(op.Limit))
	}
	each := op.Filter != sdk.AllChildren || op.WithStats || op.WithData
	if op.Kind.Info().Lists && (each || k.filters(path)) && !k.spend(int(t.nodes.children(t.nodes.at(at))), 0) {
		return sdk.Result{}, sdk.CodeMarshallingError
	}
	if each && op.Kind.Info().Request.Filter {
		return k.eachChild(at, path, op)
	}
	return k.answer(at, path, op.Kind), sdk.OK
}

// eachChild answers a list that needs more of the children than their names.
func (k *keeperRead) eachChild(at number, path string, op *sdk.Op) (sdk.Result, sdk.Code) {
	t := k.tree
	result, details := sdk.Result{Stat: t.stat(at)}, new(sdk.ChildDetails)
	for _, name := range k.visible(at, path) {
		v := t.view(t.nodes.child(at, name))
		if !k.spend(0, len(path)) { // the roles are asked with the whole path, which may be very long
			return sdk.Result{}, sdk.CodeMarshallingError
		}
		if !Allows(t.roles, v.acl.entries, k.who, sdk.JoinPath(path, name), sdk.PermRead) {
			return sdk.Result{}, sdk.CodeNoAuth
		}
		stat := v.stat()
		if op.Filter != sdk.AllChildren && (stat.EphemeralOwner != 0) != (op.Filter == sdk.EphemeralChildren) {
			continue
		}
		result.Children = append(result.Children, name)
		if op.WithStats {
			details.Stats = append(details.Stats, stat)
		}
		if op.WithData {
			if details.Data = append(details.Data, v.data); !k.spend(0, len(v.data)) {
				return sdk.Result{}, sdk.CodeMarshallingError
			}
		}
	}
	if op.Kind == sdk.OpListWithData {
		result.Details = details
	}
	return result, sdk.OK
}

// descend answers listRecursive. Siblings come in ascending order. Where the limit cuts a long list of them, it does not
// read the rest, so it keeps any and not the first.
func (k *keeperRead) descend(root number, path string, limit int) (sdk.Result, sdk.Code) {
	type place struct {
		at   number
		path string
	}
	nodes := &k.tree.nodes
	found := []place{{root, path}}
	for next := 0; next < len(found) && len(found)-1 < limit; next++ {
		parent, first := found[next], len(found)
		family := nodes.at(parent.at).family
		if family == 0 {
			continue
		}
		for at := nodes.families.at(family).first; at != 0 && (len(found)-1 < limit || len(found)-first < longList); at = nodes.at(at).next {
			child := place{at, strings.TrimSuffix(parent.path, "/") + "/" + nodes.name(nodes.at(at))}
			if !k.spend(1, len(child.path)) {
				return sdk.Result{}, sdk.CodeMarshallingError
			}
			if Allows(k.tree.roles, nodes.entries(nodes.at(at)), k.who, child.path, sdk.PermRead) {
				found = append(found, child)
			}
		}
		slices.SortFunc(found[first:], func(a, b place) int { return strings.Compare(a.path, b.path) })
	}
	paths := make([]string, min(len(found)-1, limit))
	for i := range paths {
		paths[i] = found[i+1].path
	}
	return sdk.Result{Children: paths}, sdk.OK
}
