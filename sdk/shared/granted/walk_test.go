package granted

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// evenTree is a server whose nodes below /t have the same number of children on each level. A page takes a millisecond.
type evenTree struct {
	fanOut []int
	data   []byte
	sent   atomic.Int64 // nodes
}

func (e *evenTree) node(path string) sdk.OpResult {
	children := append(slices.Clone(e.fanOut), 0)[strings.Count(path, "/")-1]
	return sdk.OpResult{Path: path, Data: e.data, Stat: sdk.Stat{NumChildren: int32(children)}}
}

func (e *evenTree) read(op sdk.Op) (page sdk.Result, _ error) {
	if op.Kind == sdk.OpGetData {
		return sdk.Result{Stat: e.node(op.Path).Stat}, nil
	}
	time.Sleep(time.Millisecond)
	next := -1
	_, _ = fmt.Sscanf(op.After, "%d", &next) // the first page has no number
	children := int(e.node(op.Path).Stat.NumChildren)
	for next++; next < children && len(page.Multi) < sdk.MaxPage && len(page.Multi)*len(e.data) < sdk.MaxPageBytes; next++ {
		page.Multi = append(page.Multi, e.node(fmt.Sprintf("%s/%05d", op.Path, next)))
	}
	page.Count = int32(children - next)
	e.sent.Add(int64(len(page.Multi)))
	return page, nil
}

// In a tree of any shape, a walk visits each node once and in order, needs few round trips, and holds few nodes.
func TestWalkOfLargeTrees(t *testing.T) {
	for _, test := range []struct {
		fanOut                       []int
		data, nodes, trips, mostHeld int
	}{
		{fanOut: []int{20_000}, nodes: 20_001, trips: 20, mostHeld: 1000},
		{fanOut: []int{30, 1500}, nodes: 45_031, trips: 60, mostHeld: 10_000},
		{fanOut: []int{3000, 1, 1}, nodes: 9001, trips: 150, mostHeld: 3000},
		{fanOut: slices.Repeat([]int{2}, 13), nodes: 16_383, trips: 200, mostHeld: 3000},
		{fanOut: []int{10, 10, 10}, data: 100 << 10, nodes: 1111, trips: 111, mostHeld: 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			tree, start := &evenTree{fanOut: test.fanOut, data: make([]byte, test.data)}, time.Now()
			var last string
			var visited, held int
			err := Walk{Read: tree.read, InFlight: 64, Visit: func(node *sdk.OpResult) error {
				if node.Path <= last {
					return fmt.Errorf("%s comes after %s", node.Path, last)
				}
				last, visited, held = node.Path, visited+1, max(held, int(tree.sent.Load())-visited)
				return nil
			}}.Run("/t", "")
			trips := int(time.Since(start) / time.Millisecond)
			if err != nil || visited != test.nodes || trips > test.trips || held > test.mostHeld {
				t.Errorf("%+v: %d nodes in %d round trips, %d held, error %v", test, visited, trips, held, err)
			}
		})
	}
}

// Between the page that names a node and the node's own page, the node can go, become private, or fail to arrive.
func TestWalkMeetsChanges(t *testing.T) {
	for code, want := range map[sdk.Code]struct {
		visited, private int
		err              error
	}{sdk.CodeNoNode: {visited: 10}, sdk.CodeNoAuth: {visited: 10, private: 1}, sdk.CodeConnectionLoss: {err: sdk.CodeConnectionLoss}} {
		synctest.Test(t, func(t *testing.T) {
			tree, got := &evenTree{fanOut: []int{3, 3}}, want
			got.visited, got.private = 0, 0
			err := Walk{InFlight: 64,
				Read: func(op sdk.Op) (sdk.Result, error) {
					if op.Path == "/t/00001" {
						return sdk.Result{}, fmt.Errorf("list: %w", code)
					}
					return tree.read(op)
				},
				Private: func(string) []string { got.private++; return nil },
				Visit:   func(*sdk.OpResult) error { got.visited++; return nil },
			}.Run("/t", "")
			if !errors.Is(err, want.err) || err == nil && got != want {
				t.Errorf("%v: %+v and the error %v, want %+v", code, got, err, want)
			}
		})
	}
}
