package rollback

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// PartialFlag accepts a rollback that undoes only a part of a transaction.
const PartialFlag = "--partial"

// partialError refuses a rollback that leaves out changes.
type partialError string

func (e partialError) Error() string { return string(e) }
func (partialError) Unwrap() error   { return sdk.CodeBadArguments }

// noteLeftOut keeps the changes outside the subtree if they matter. A rollback to a point promises nothing about other
// subtrees, so they matter to it only if it deletes nodes, which may be the only copies after a move.
func (r *Rollback) noteLeftOut(outside *core.OutsideChanges) {
	if r.Until != 0 || r.deletes() {
		r.LeftOut = outside
	}
}

func (r *Rollback) deletes() bool {
	return slices.ContainsFunc(r.Targets, func(t dirimport.Target) bool { return t.Delete })
}

// CheckWhole fails if the rollback undoes only a part of a transaction. If the user has accepted that, it adds a warning.
func (r *Rollback) CheckWhole(acceptsPart bool) error {
	if r.LeftOut == nil {
		return nil
	}
	cause := fmt.Sprintf("the transaction has also changed %s outside %s", describeNodes(r.LeftOut), r.root)
	if r.Until == 0 {
		cause = fmt.Sprintf("the rollback deletes nodes that may have been moved here, and does not restore %s outside %s",
			describeNodes(r.LeftOut), r.root)
	}
	switch {
	case acceptsPart:
		r.warn("%s", cause)
		return nil
	case r.LeftOut.Root != "":
		return partialError(fmt.Sprintf("%s; revert it at %s, or add %s to undo only this part", cause, r.LeftOut.Root, PartialFlag))
	case r.deletes():
		return partialError(fmt.Sprintf("%s; undo a move with 'grove mv', because %s would leave its nodes at neither path", cause, PartialFlag))
	}
	return partialError(fmt.Sprintf("%s; add %s to undo only this part", cause, PartialFlag))
}

// describeNodes names the first node and counts the others.
func describeNodes(outside *core.OutsideChanges) string {
	const hidden = "nodes that this login may not read"
	if len(outside.Changes) == 0 {
		return hidden
	}
	text := outside.Changes[0].Path
	if more := len(outside.Changes) - 1 + outside.Omitted; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	if outside.Hidden {
		text += ", and " + hidden + ","
	}
	return text
}
