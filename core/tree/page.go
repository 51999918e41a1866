package tree

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// page answers listChildren for a node that the reader may read.
func (t *Tree) page(at number, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.Limit < 0 {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	names := t.names(t.nodes.at(at))
	first, found := slices.BinarySearch(names, op.After[strings.LastIndexByte(op.After, '/')+1:])
	if found {
		first++
	}
	names = names[first:]
	limit := min(int(cmp.Or(op.Limit, sdk.MaxPage)), sdk.MaxPage, len(names))
	page, parent := make([]sdk.OpResult, 0, limit), cmp.Or(op.Path, rootPath)
	for size := 0; len(page) < limit && size < sdk.MaxPageBytes; {
		name := names[len(page)]
		child := sdk.OpResult{Kind: sdk.OpGetData, Code: sdk.CodeNoAuth, Path: sdk.JoinPath(parent, name)}
		if v := t.view(t.child(at, name)); Permits(v.acl.entries, who, sdk.PermRead) {
			child.Code, child.Stat, child.Data = sdk.OK, v.stat(), v.data
		}
		page, size = append(page, child), size+len(child.Path)+len(child.Data)
	}
	return sdk.Result{Stat: t.stat(at), Multi: page, Count: int32(min(len(names)-len(page), math.MaxInt32))}, sdk.OK
}
