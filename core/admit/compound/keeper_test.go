package compound

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// randomWrite returns a write on a few paths, most often one of ClickHouse Keeper.
func randomWrite(random *rand.Rand) sdk.Op {
	paths := []string{"/a", "/a/b", "/a/c", "/a/b/d", "/e"}
	kinds := []sdk.OpKind{
		sdk.OpCreateIfNotExists, sdk.OpCreateIfNotExists, sdk.OpTryRemove, sdk.OpTryRemove, sdk.OpTryRemove, sdk.OpRemoveRecursive,
		sdk.OpCreate, sdk.OpSetData, sdk.OpDelete, sdk.OpPut, sdk.OpPut,
	}
	op := sdk.Op{Kind: kinds[random.IntN(len(kinds))], Path: paths[random.IntN(len(paths))], ACL: sdk.OpenACL(), Version: -1}
	if op.Kind == sdk.OpTryRemove {
		op.Version = random.Int32N(3) - 1
	}
	op.Limit = random.Int32N(5)
	return op
}

// apply applies a write, and returns its changes. It reports false if the write has failed.
func apply(s *fsm.State, op *sdk.Op) (changes []string, ok bool) {
	s.Zxid++
	result, code, effects := s.Tree.Write(tree.Stamp{Zxid: s.Zxid}, tree.Actor{Session: 1}, op, nil)
	for _, e := range effects {
		changes = append(changes, fmt.Sprint(e.Kind, " ", e.Path))
	}
	return changes, code == sdk.OK && !slices.ContainsFunc(result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK })
}

// Another writer comes between the verdict and Apply. If the guards still hold, the write makes exactly the changes that the
// validators have seen, or fails.
func TestValidatorsSeeExactlyWhatKeepersWritesChange(t *testing.T) {
	random, s := rand.New(rand.NewPCG(1, 2)), &fsm.State{Tree: tree.New()}
	compared, doomed := 0, 0
	for range 30_000 {
		write := sdk.Op{Kind: sdk.OpMulti}
		for range 1 + random.IntN(4) {
			write.Ops = append(write.Ops, randomWrite(random))
		}
		e := expand(s, &write)
		if e.refusal != nil {
			t.Fatalf("%+v is refused: %+v", write.Ops, e.refusal)
		}
		for range random.IntN(3) {
			apply(s, new(randomWrite(random)))
		}
		if slices.ContainsFunc(e.guards, func(g txn.Guard) bool { return !s.Holds(&g) }) {
			continue
		}
		var judged []string
		for _, op := range e.ops {
			judged = append(judged, fmt.Sprint(op.Kind.Info().Change, " ", op.Path))
		}
		switch changes, ok := apply(s, &write); {
		case ok && (e.fails || !slices.Equal(changes, judged)):
			t.Fatalf("%+v has made the changes %q, and the validators have seen %q", write.Ops, changes, judged)
		case ok:
			compared++
		case e.fails:
			doomed++
		}
	}
	if compared < 5000 || doomed < 500 {
		t.Errorf("only %d writes have succeeded, and %d were known to fail", compared, doomed)
	}
}

// A log gets a new entry and loses old ones in one write. The validators see the deletes, because the new name is higher.
func TestAWriteAddsToALogAndTrimsIt(t *testing.T) {
	entry := func(n int) string { return fmt.Sprintf("/q/log-%010d", n) }
	add := sdk.Op{Kind: sdk.OpCreate, Path: "/q/log-", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()}
	trim := func(n int) sdk.Op { return sdk.Op{Kind: sdk.OpTryRemove, Path: entry(n), Version: -1} }
	drop, remake := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/q"}, sdk.Op{Kind: sdk.OpCreate, Path: "/q", ACL: sdk.OpenACL()}
	multi := func(ops ...sdk.Op) *sdk.Op { return &sdk.Op{Kind: sdk.OpMulti, Ops: ops} }
	s := &fsm.State{Tree: tree.New()}
	apply(s, multi(remake, add, add, add, trim(0)))

	e := expand(s, multi(add, trim(0), trim(1), sdk.Op{Kind: sdk.OpRemoveRecursive, Path: entry(2), Limit: 1}))
	if e.refusal != nil || !slices.Equal(e.origins, []int{0, 2, 3}) {
		t.Fatalf("the validators see the operations %v, and the refusal is %+v", e.origins, e.refusal)
	}
	for what, write := range map[string]*sdk.Op{
		"its new entry":             multi(add, trim(3)),
		"a later entry":             multi(add, trim(99)), // other writes may come first
		"the entry of its new log":  multi(drop, remake, add, trim(0)),
		"a child of its new entry":  multi(add, sdk.Op{Kind: sdk.OpTryRemove, Path: entry(3) + "/part"}),
		"an entry with many digits": multi(add, sdk.Op{Kind: sdk.OpTryRemove, Path: "/q/log-99999999999999999999"}),
	} {
		if expand(s, write).refusal == nil {
			t.Errorf("a write may remove %s unseen", what)
		}
	}

	e = expand(s, multi(add, trim(0))) // the entry is gone, so the validators see no delete
	holds := func() bool { return !slices.ContainsFunc(e.guards, func(g txn.Guard) bool { return !s.Holds(&g) }) }
	apply(s, &add)
	if !holds() {
		t.Error("another writer's entry has ended the verdict")
	}
	apply(s, multi(drop, remake))
	if holds() {
		t.Error("the verdict holds although the numbers begin again")
	}
}

func TestValidatorsSeeARemovalAfterTheVersionHasSkippedMinusOne(t *testing.T) {
	s := &fsm.State{Tree: tree.New()}
	s.Tree.Plant(&tree.Foreign{Path: "/a", Stat: sdk.Stat{Version: -2}})
	write := &sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
		{Kind: sdk.OpSetData, Path: "/a", Version: -2}, {Kind: sdk.OpTryRemove, Path: "/a", Version: 0},
	}}
	e := expand(s, write)
	if changes, _ := apply(s, write); len(changes) != 2 || len(e.ops) != 2 {
		t.Errorf("the write has made the changes %q, and the validators have seen %+v", changes, e.ops)
	}
}

// Apply accepts both writes, so the validators must see their last operation, or the expansion must refuse them.
func TestNoWriteOfKeeperHidesAChange(t *testing.T) {
	for _, ops := range [][]sdk.Op{
		{
			{Kind: sdk.OpCreate, Path: "/a/n", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()},
			{Kind: sdk.OpDeleteTree, Path: "/a/n0000000000"},
			{Kind: sdk.OpTryRemove, Path: "/a", Version: -1},
		},
		{{Kind: sdk.OpRemoveRecursive, Path: "/missing", Limit: -1}, {Kind: sdk.OpDelete, Path: "/a", Version: -1}},
	} {
		s, write := &fsm.State{Tree: tree.New()}, &sdk.Op{Kind: sdk.OpMulti, Ops: ops}
		apply(s, &sdk.Op{Kind: sdk.OpPut, Path: "/a"})
		e := expand(s, write)
		if _, ok := apply(s, write); !ok {
			t.Fatalf("%+v fails", ops)
		}
		if e.refusal == nil && !slices.Contains(e.origins, len(ops)-1) {
			t.Errorf("the validators do not see that /a is deleted after a %v", ops[len(ops)-2].Kind)
		}
	}
}
