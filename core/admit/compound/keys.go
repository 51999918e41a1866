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

// trial has the writes that a transaction on keys would make in one state, and their plain operations.
type trial struct {
	*expansion
	op     *sdk.Op
	writes []keys.Write
	paths  []string // of the writes
	unread []int    // the puts that keep a value which the client may not read
}

// try works out the trial of some writes of an sdk.OpKeys. The caller holds the state.
func try(state *fsm.State, who []sdk.Identity, op *sdk.Op, writes []keys.Write) *trial {
	e := &expansion{state: state, known: make(map[string]node), budget: tree.Budget{ForKeys: true}}
	t := &trial{expansion: e, op: op, writes: writes}
	for i := 0; i < len(t.writes) && e.refusal == nil; i++ {
		write := &t.writes[i]
		part := sdk.Op{Kind: sdk.OpDelete, Path: sdk.KeyRoot(op.Path).Path(write.Key), Version: sdk.AnyVersion}
		if write.Data != nil {
			part = sdk.Op{Kind: sdk.OpPut, Path: part.Path, Data: write.Data, Lease: write.Lease, Parents: sdk.ModeContainer}
		}
		switch e.origin, t.paths = i, append(t.paths, part.Path); {
		case tree.RolesRefuse(state.Accounts, who, &part): // before a validator can tell about the key
			e.refusal = &sdk.Rejection{Op: i, Code: sdk.CodeNoAuth}
			if why := state.Accounts.Explain(state.Tree, who, &part, nil, sdk.CodeNoAuth); why != nil {
				e.refusal.Reason = why.Reason
			}
		case part.Kind == sdk.OpPut:
			if write.Kept && !tree.Allows(state.Accounts, e.look(part.Path).acl, who, part.Path, sdk.PermRead) {
				t.unread = append(t.unread, i)
			}
			e.put(&part)
		default: // the node stays if a later put is below it
			e.ops, e.origins = append(e.ops, part), append(e.origins, i)
		}
	}
	e.finish()
	return t
}

// judge lets the validators judge the trial. The caller calls count if the verdict stands.
func (t *trial) judge(ctx context.Context, door *admit.Door, session int64, who []sdk.Identity, pending footprint.Pending) (_ admit.Verdict, count func()) {
	for _, i := range t.unread { // a reason could quote the value
		if t.refusal == nil && door.Judges(&sdk.Op{Kind: sdk.OpSetData, Path: t.paths[i]}) {
			t.refusal = &sdk.Rejection{Op: i, Code: sdk.CodeNoAuth, Reason: "a rule judges the value that the put keeps, and you may not read it"}
		}
	}
	verdict, count := admit.Verdict{Refusal: t.refusal}, func() {}
	if t.refusal == nil {
		plain := &sdk.Op{Kind: sdk.OpMulti, Ops: t.ops}
		if len(t.ops) == 1 {
			plain = &t.ops[0]
		}
		verdict, count = door.Try(ctx, session, who, plain, pending)
	}
	if verdict.Refusal != nil {
		refusal := *verdict.Refusal
		if t.refusal == nil {
			refusal.Op = t.origins[max(refusal.Op, 0)]
		}
		refusal.Op, refusal.Path, verdict.Refusal = 0, t.paths[refusal.Op], &refusal
	} else {
		verdict = t.translate(verdict)
	}
	verdict.Guards = t.guard(verdict.Guards)
	return verdict, count
}

// guard returns all guards of a verdict. The first one replaces those of the deleted keys, which may be very many.
func (t *trial) guard(read []txn.Guard) []txn.Guard {
	deleted := make(map[string]bool)
	for i := 0; i < len(t.paths) && len(read) > 0; i++ {
		deleted[t.paths[i]] = t.writes[i].Data == nil
	}
	first, all := txn.Guard{Kind: txn.GuardWrites}, len(read)
	if read = slices.DeleteFunc(read, func(g txn.Guard) bool { return g.Kind == txn.GuardNode && deleted[g.Path] }); len(read) < all {
		first.Kind = txn.GuardKeys
	}
	first.Path = keys.Digest(nil, t.writes, first.Kind == txn.GuardKeys) // they have no ranges
	return slices.Concat([]txn.Guard{first}, read, t.guards)
}

// judgeKeys judges the writes that a transaction on keys would make now. A refusal counts only if the transaction still
// makes these writes when this server has caught up with the leader.
func (a Admission) judgeKeys(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) admit.Verdict {
	for looks := 0; ; looks++ {
		if pending != nil && pending.Changes(footprint.Key{Aspect: footprint.Anything}) {
			return admit.Verdict{Early: true}
		}
		var writes []keys.Write
		t := store.Get(a.Store, func(s *fsm.State) *trial {
			writes = s.KeyWrites(op)
			return tryAll(s, who, op, writes)
		})
		if a.NoRoom != nil && keys.HasPut(writes) {
			return admit.Verdict{Refusal: a.NoRoom()}
		}
		var verdict admit.Verdict
		var count func()
		if t != nil {
			verdict, count = t.judge(ctx, a.Door, session, who, pending)
		} else {
			verdict, count = a.judgeLarge(ctx, session, who, op, writes, pending)
		}
		if verdict.Early || verdict.Refusal != nil && footprint.Lags(pending) {
			return admit.Verdict{Early: true}
		}
		if verdict.Refusal == nil || store.Get(a.Store, func(s *fsm.State) bool { return stands(s, op, verdict.Guards, looks) }) {
			count()
			return verdict
		}
	}
}

// stands reports whether a refusal still holds. After some looks it is enough that the transaction still writes.
func stands(s *fsm.State, op *sdk.Op, guards []txn.Guard, looks int) bool {
	if len(s.KeyWrites(op)) == 0 {
		return false
	}
	rest, other := s.Unjudged(op, guards)
	return looks > maxSecondLooks || !other && !slices.ContainsFunc(rest, func(g txn.Guard) bool { return !s.Holds(&g) })
}
