package native

import (
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
)

// withLeases changes a validator that works out the tree after a write. A put that attaches a node to a lease comes as a
// set, and a delete at the end of the write, although the node stays. The validator gets only the set, with a time to live.
func withLeases(build func([]byte) (validators.Validator, error)) func([]byte) (validators.Validator, error) {
	return func(settings []byte) (validators.Validator, error) {
		v, err := build(settings)
		judge := v.Judge
		v.Judge = func(write *sdk.Write) error {
			staying := stayingNodes(write)
			if len(staying) == 0 {
				return judge(write)
			}
			now, places := *write, []int(nil)
			now.Ops = nil
			for i, op := range write.Ops {
				at, stays := staying[op.Path]
				if stays && op.Kind == sdk.OpSetData {
					op.Mode = sdk.ModeTTL
				}
				if !stays || i < at {
					now.Ops, places = append(now.Ops, op), append(places, i)
				}
			}
			err := judge(&now)
			if rejection, ok := errors.AsType[*sdk.Rejection](err); ok {
				rejection.Op = places[rejection.Op]
			}
			return err
		}
		return v, err
	}
}

// stayingNodes returns, by their paths, the places of the deletes at the end of a write whose nodes exist after it.
func stayingNodes(write *sdk.Write) map[string]int {
	if write.After == nil || len(write.Ops) < 2 {
		return nil
	}
	staying := map[string]int{}
	for i, op := range slices.Backward(write.Ops) {
		if op.Kind != sdk.OpDelete {
			for ; i+1 < len(write.Ops); i++ {
				if path := write.Ops[i+1].Path; staying[path] == 0 && write.After.Get(path).Present {
					staying[path] = i + 1
				}
			}
			break
		}
	}
	return staying
}
