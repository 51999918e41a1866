package admit

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// NeedsWhole returns the name of a rule that must see all operations of a write at once, or "" if the rules judge each one
// alone. The write is at or below the paths of some puts and deletes. It also returns the version of the rules.
func NeedsWhole(d *Door, ops []sdk.Op) (rule string, version int64) {
	set := d.rules.Load()
	for _, r := range set.rules {
		judgesDeletes := len(r.Kinds) == 0 || slices.Contains(r.Kinds, "delete")
		judges := func(op sdk.Op) bool { return (judgesDeletes || op.Kind == sdk.OpPut) && r.reaches(op.Path) }
		if (r.Module != "" || !r.done() || r.Params != "" || r.reads() == ReadsTree) && slices.ContainsFunc(ops, judges) {
			return r.Name, set.version
		}
	}
	return "", set.version
}
