package compound

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// numbered is a sequential create. Only Apply knows the name of its node.
type numbered struct {
	prefix  string
	lowest  int64 // the node gets no lower number, unless its parent is replaced; 0 if the write itself creates the parent
	guarded bool  // a guard notices if the parent is replaced
}

// number returns what the expansion knows of a sequential create that comes next.
func (e *expansion) number(prefix string) numbered {
	parent := footprint.Parent(prefix)
	if n, known := e.known[parent]; known && (n.created || !n.exists) {
		return numbered{prefix: prefix}
	}
	return numbered{prefix: prefix, lowest: tree.NextSequence(e.state.Tree, parent)}
}

// canLook reports whether the expansion can know if a node exists. Otherwise it refuses the write.
func (e *expansion) canLook(path string) bool {
	if e.compared += len(e.numbered); e.compared > maxCompared {
		e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeTooLarge}
	}
	for i := 0; i < len(e.numbered) && e.refusal == nil; i++ {
		create := &e.numbered[i]
		number, named := numberAfter(create.prefix, path)
		switch {
		case named && number >= create.lowest:
			const reason = "a sequential create in this transaction may create a node that a later operation needs: use two transactions"
			e.refusal = &sdk.Rejection{Op: e.origin, Code: sdk.CodeBadArguments, Reason: reason}
		case named && !create.guarded:
			parent := footprint.Parent(create.prefix)
			stat, _ := e.state.Tree.Stat(parent)
			e.guards, create.guarded = append(e.guards, txn.Guard{Kind: txn.GuardNode, Path: parent, Zxid: stat.Mzxid}), true
		}
	}
	return e.refusal == nil
}

// numberAfter returns the number with which a sequential create with a prefix would create the node at a path, or one of its
// parents. It reports false if there is none.
func numberAfter(prefix, path string) (number int64, named bool) {
	const minDigits = 10
	rest, ok := strings.CutPrefix(path, prefix)
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	if !ok || len(digits) < minDigits {
		return 0, false
	}
	number, _ = strconv.ParseInt(digits, 10, 64) // too many digits give the highest number
	return number, true
}
