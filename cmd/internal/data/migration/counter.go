package migration

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// counter finds the number that ClickHouse Keeper would give the next sequential child of a node.
//
// That number grows with each created child, and no reply shows it. The cversion of the Stat also grows when a child is
// deleted or set, and Keeper's converter starts both at ZooKeeper's counter. So the cversion is only an upper bound.
//
// But a multi shows it by the place at which it fails. The multi creates sequential children, and then children with the
// names that those may have got: the first that exists already names the number. Two checks that contradict each other end
// the multi, so Keeper always undoes it.
type counter struct {
	from *client.Client
	path string
}

const (
	probeName = "grove-probe-"
	probeSize = 500 // creates of each kind in one multi
)

// find returns the number. If the multi is not allowed, it returns one that is not lower, and exact is false.
func (c counter) find(ctx context.Context, stat sdk.Stat) (next int32, exact bool, err error) {
	if stat.Cversion == stat.NumChildren && c.path != "/" { // children were only created. The root also has Keeper's own
		return stat.Cversion, true, nil
	}
	most := int64(stat.Cversion)
	if most < 0 { // it has overflowed
		most = math.MaxInt32
	}
	usual := (most + int64(stat.NumChildren)) / 2 // if no child was ever set
	number, found, err := c.search(ctx, usual, usual)
	if err == nil && !found {
		number, found, err = c.search(ctx, 0, most)
	}
	if !found && stat.Cversion < 0 && err == nil {
		err = errors.New("its cversion has overflowed, and Keeper does not show the number of its next sequential child")
	}
	if !found {
		number = most
	}
	return int32(number), found, err
}

// search looks for the number between two others. So many sequential children as the names are apart hit exactly one name.
func (c counter) search(ctx context.Context, least, most int64) (number int64, found bool, err error) {
	step := min((most-least)/probeSize+1, probeSize)
	for first := least + step - 1; first < most+step; first += step * probeSize {
		ops := make([]sdk.Op, 0, 2*probeSize+2)
		for range step {
			ops = append(ops, c.create(probeName, sdk.ModePersistentSequential))
		}
		for name := first; name < min(most+step, first+step*probeSize); name += step {
			ops = append(ops, c.create(fmt.Sprintf("%s%010d", probeName, name), sdk.ModePersistent))
		}
		ops = append(ops, sdk.Op{Kind: sdk.OpCheck, Path: c.path, Version: 0}, sdk.Op{Kind: sdk.OpCheck, Path: c.path, Version: 1})
		results, err := c.from.Multi(ctx, ops...)
		at := slices.IndexFunc(results, func(r sdk.OpResult) bool { return r.Code != sdk.OK })
		switch {
		case at < 0 && errors.Is(err, sdk.CodeNoAuth):
			return 0, false, nil
		case at < 0:
			return 0, false, err
		case at >= len(ops)-2:
			continue
		case int64(at) < step || results[at].Code != sdk.CodeNodeExists:
			return 0, false, nil
		}
		hit := first + (int64(at)-step)*step
		if step == 1 {
			return hit, true, nil
		}
		return c.search(ctx, hit-step+1, hit)
	}
	return 0, false, nil
}

func (c counter) create(name string, mode sdk.CreateMode) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: sdk.JoinPath(c.path, name), Data: []byte{}, Mode: mode, ACL: sdk.OpenACL()}
}
