package tree

import "github.com/grove-coordination/grove/sdk"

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
