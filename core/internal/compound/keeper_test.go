package compound

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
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
