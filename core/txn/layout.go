package txn

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// layout is the set of fields that an op of some kind has in the log, written in the order of the bits.
type layout uint16

const (
	hasPath layout = 1 << iota
	hasData
	hasACL
	hasMode
	hasTTL
	hasVersion
	hasOps
	hasMembers
	hasSequence
	hasZxid
	hasLease
	hasParents
	hasRevisions
	isKnown // a kind that may have no fields at all
)

// layoutOf is 0 for a kind that never stands in the log.
func layoutOf(kind sdk.OpKind) layout {
	switch kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer:
		return isKnown | hasPath | hasData | hasACL | hasMode
	case sdk.OpCreateTTL:
		return isKnown | hasPath | hasData | hasACL | hasMode | hasTTL
	case sdk.OpDelete, sdk.OpCheck:
		return isKnown | hasPath | hasVersion
	case sdk.OpSetData:
		return isKnown | hasPath | hasData | hasVersion
	case sdk.OpSetACL:
		return isKnown | hasPath | hasACL | hasVersion
	case sdk.OpRaiseSequence:
		return isKnown | hasPath | hasSequence
	case sdk.OpCheckZxid, sdk.OpCheckBelow:
		return isKnown | hasPath | hasZxid
	case sdk.OpCheckRevision, sdk.OpSetRevision:
		return isKnown | hasPath | hasRevisions
	case sdk.OpPut:
		return isKnown | hasPath | hasData | hasACL | hasMode | hasLease | hasParents
	case sdk.OpGrantLease:
		return isKnown | hasACL | hasTTL | hasLease
	case sdk.OpRenewLease, sdk.OpRevokeLease:
		return isKnown | hasLease
	case sdk.OpSync, sdk.OpDeleteTree, sdk.OpCheckAbsent, sdk.OpCountRevisions:
		return isKnown | hasPath
	case sdk.OpMulti:
		return isKnown | hasOps
	case sdk.OpReconfig:
		return isKnown | hasMembers
	case sdk.OpCloseSession:
		return isKnown
	}
	return 0
}

// WithoutStrayModes returns op, or a copy in which only those operations have a mode whose records have one. A frontend can
// set the field for any kind. Validators would then take a set for one of a sequential node, and judge another path.
func WithoutStrayModes(op *sdk.Op) *sdk.Op {
	stray := func(op *sdk.Op) bool { return op.Mode != 0 && layoutOf(op.Kind)&hasMode == 0 }
	clean := op
	for i := range op.Ops {
		if !stray(&op.Ops[i]) {
			continue
		}
		if clean == op {
			clean = new(*op)
			clean.Ops = slices.Clone(op.Ops)
		}
		clean.Ops[i].Mode = 0
	}
	if stray(op) {
		clean = new(*clean)
		clean.Mode = 0
	}
	return clean
}
