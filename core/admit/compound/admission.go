package compound

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Admission judges writes of all kinds.
type Admission struct {
	Door  *admit.Door
	Store *store.Store
	Large *Large

	// NoRoom is set while the server lacks room. It returns the refusal of a transaction on keys that would put.
	NoRoom func() *sdk.Rejection
}

// Judged reports whether a write has a compound operation that a rule may judge. Such a write must be judged after the
// earlier writes of its session are applied.
func (a Admission) Judged(op *sdk.Op) bool {
	if _, some := a.Door.Version(); !some {
		return false
	}
	return a.mayJudge(op)
}

func (a Admission) mayJudge(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpMulti:
		// A rule that reads must see what a put or a deleteTree before its operation does.
		return slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return a.mayJudge(&part) }) ||
			isCompound(op) && a.Door.Judges(op)
	case sdk.OpKeys:
		return a.Door.JudgesBelow(op.Path) &&
			slices.ContainsFunc(keys.Possible(op), func(part sdk.Op) bool { return a.mayJudge(&part) || a.Door.Judges(&part) })
	case sdk.OpCreateIfNotExists, sdk.OpTryRemove:
		return a.Door.Judges(&sdk.Op{Kind: op.Kind.Info().Plain, Path: op.Path})
	case sdk.OpDeleteTree, sdk.OpRemoveRecursive:
		return a.Door.JudgesDeletesBelow(op.Path)
	case sdk.OpPut:
		possible, all := tree.PutCreates(op, 0, nil, new(tree.Budget))
		if !all {
			return true
		}
		possible = append(possible, sdk.Op{Kind: sdk.OpSetData, Path: op.Path}, sdk.Op{Kind: sdk.OpDelete, Path: op.Path})
		return a.Door.Judges(&sdk.Op{Kind: sdk.OpMulti, Ops: possible})
	}
	return false
}

// maxSecondLooks is how often a refusal is reconsidered because the nodes that it rests on have changed meanwhile.
const maxSecondLooks = 3

// Judge works like admit.Door.JudgeEagerly.
func (a Admission) Judge(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) admit.Verdict {
	for looks := 0; ; {
		version, some := a.Door.Version()
		if judged := some && a.mayJudge(op); op.Kind == sdk.OpKeys && (judged || a.NoRoom != nil) {
			return a.judgeKeys(ctx, session, who, op, pending)
		} else if judged {
			verdict, count, current := a.judgeExpanded(ctx, session, who, op, pending)
			if verdict.Refusal != nil && footprint.Lags(pending) { // the stored nodes decide which operations the write has
				return admit.Verdict{Early: true}
			}
			if looks++; current || looks > maxSecondLooks {
				count()
				return verdict
			}
		} else if verdict := a.Door.JudgeEagerly(ctx, session, who, op, pending); verdict.Early || verdict.Rules == version || !isCompound(op) {
			return verdict
		} // otherwise a new rule may judge the write
	}
}

func isCompound(op *sdk.Op) bool {
	return op.Kind.Info().Compound || slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return isCompound(&part) })
}

// onlySubtree returns the root of the subtree that a write deletes, or "" if the write may change anything else.
func onlySubtree(op *sdk.Op) (root string) {
	for i := range max(len(op.Ops), 1) {
		switch part := partOf(op, i); {
		case root == "" && (part.Kind == sdk.OpDeleteTree || part.Kind == sdk.OpRemoveRecursive):
			root = part.Path
		case part.Kind.Info().Modifies:
			return ""
		}
	}
	return root
}

// judgeExpanded judges the plain operations that result from a write. It reports false with a refusal that rests on nodes
// which have changed since. The caller calls count if the verdict stands.
func (a Admission) judgeExpanded(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending,
) (verdict admit.Verdict, count func(), current bool) {
	root, count := onlySubtree(op), func() {}
	// JudgeSubtree counts at once and can take seconds, so the member catches up first.
	if pending != nil && (pending.Changes(footprint.Key{Aspect: footprint.Anything}) || root != "" && pending.Lags()) {
		return admit.Verdict{Early: true}, count, true
	}
	var size int64
	var refusal *sdk.Rejection
	a.Store.View(func(s *fsm.State) { size, refusal = a.Large.measureSubtrees(s, op) })
	if refusal == nil && size > partBytes {
		if refusal = a.Large.begin(ctx); refusal == nil {
			defer a.Large.end()
		}
	}
	if refusal != nil {
		return admit.Verdict{Refusal: refusal}, count, true
	}
	e := store.Get(a.Store, func(s *fsm.State) *expansion { return expand(s, op) })
	if e.refusal != nil {
		return admit.Verdict{Refusal: e.refusal}, count, true
	}
	plain := &sdk.Op{Kind: sdk.OpMulti, Ops: e.ops}
	if op.Kind != sdk.OpMulti && len(e.ops) == 1 {
		plain = &e.ops[0]
	}
	if root != "" && len(plain.Ops) > 1 {
		verdict = admit.JudgeSubtree(ctx, a.Door, session, who, root, plain, pending)
	} else {
		verdict, count = a.Door.Try(ctx, session, who, plain, pending)
	}
	verdict.Guards = slices.Concat(verdict.Guards, e.guards)
	if verdict.Refusal == nil {
		return e.translate(verdict, op), count, true
	}
	if refusal := *verdict.Refusal; refusal.Op >= 0 {
		refusal.Op = e.origins[refusal.Op]
		verdict.Refusal = &refusal
	}
	return verdict, count, store.Get(a.Store, func(s *fsm.State) bool {
		return !slices.ContainsFunc(e.guards, func(g txn.Guard) bool { return !s.Holds(&g) })
	})
}
