package kv

import (
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
)

// writes lists what the operations of a transaction may put and delete.
type writes struct{ puts, deletes []written }

// written is what a put or a delete names. op is the index of the operation that holds it, in the branch that is checked.
type written struct {
	span sdk.KeySpan
	op   int
}

// add appends the writes of both branches. It reports whether one branch can put a key and also put or delete it.
func (w *writes) add(r *pb.TxnRequest) (duplicate bool) {
	for _, branch := range [...][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		first := *w
		for i, op := range branch {
			before := *w
			switch op := op.GetRequest().(type) {
			case *pb.RequestOp_RequestPut:
				w.puts = append(w.puts, written{span: spanOf(op.RequestPut.GetKey(), nil)})
			case *pb.RequestOp_RequestDeleteRange:
				w.deletes = append(w.deletes, written{span: spanOf(op.RequestDeleteRange.GetKey(), op.RequestDeleteRange.GetRangeEnd())})
			case *pb.RequestOp_RequestTxn:
				if w.add(op.RequestTxn) {
					return true
				}
			}
			w.since(before).belongTo(i)
		}
		if len(branch) > 1 && w.since(first).collide() {
			return true
		}
	}
	return false
}

// since returns the writes that were added to an earlier copy. They share their memory with w.
func (w writes) since(earlier writes) writes {
	return writes{w.puts[len(earlier.puts):], w.deletes[len(earlier.deletes):]}
}

func (w writes) belongTo(op int) {
	for _, list := range [...][]written{w.puts, w.deletes} {
		for i := range list {
			list[i].op = op
		}
	}
}

// collide reports whether an operation writes a key that another puts. It sorts the puts, because nested transactions can
// have too many writes to compare each pair.
func (w writes) collide() bool {
	byKey := func(a, b written) int { return strings.Compare(a.span.Start, b.span.Start) }
	slices.SortFunc(w.puts, byKey)
	other := make([]int, len(w.puts)) // for each put, the index of the next one of another operation, or len(w.puts)
	for i := len(w.puts) - 1; i >= 0; i-- {
		if other[i] = i + 1; i+1 < len(w.puts) && w.puts[i+1].op == w.puts[i].op {
			other[i] = other[i+1]
		}
	}
	hitsOther := func(write written) bool {
		i, _ := slices.BinarySearchFunc(w.puts, write, byKey)
		if i < len(w.puts) && w.puts[i].op == write.op {
			i = other[i]
		}
		return i < len(w.puts) && write.span.Has(w.puts[i].span.Start)
	}
	return slices.ContainsFunc(w.puts, hitsOther) || slices.ContainsFunc(w.deletes, hitsOther)
}
