package gate

import (
	"slices"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// outside is the party of the writes that no space pays for.
var outside = &access.Space{Weight: 1}

// charge is what one party pays for a write.
type charge struct {
	party *access.Space
	bytes int // of data, paths and ACLs
	cost  int // the same, but each operation counts at least as a small write
}

// isFree reports whether no party pays for a kind of write: it keeps or ends a session or a lease, or an operator sends it.
func isFree(kind sdk.OpKind) bool {
	return kind.Info().KeepsAlive || kind == sdk.OpCloseSession || kind == sdk.OpReconfig
}

// appendCharges appends one charge for each party that pays for a write. If the write has succeeded, the rights for its
// changes need no second look. The caller holds the state.
func appendCharges(charges []charge, state *fsm.State, who []sdk.Identity, op *sdk.Op, succeeded bool) []charge {
	if len(op.Ops) > 0 {
		for i := range op.Ops {
			charges = appendCharges(charges, state, who, &op.Ops[i], succeeded)
		}
		return charges
	}
	party := state.Accounts.SpaceOf(op.Path)
	if party == nil || !(succeeded && op.Kind.Info().Modifies) && !isInsider(state, who, op) {
		party = outside
	}
	at := slices.IndexFunc(charges, func(c charge) bool { return c.party == party })
	if at < 0 {
		at, charges = len(charges), append(charges, charge{party: party})
	}
	charges[at].bytes += op.Size()
	charges[at].cost += max(op.Size(), smallWrite)
	return charges
}

// isInsider reports whether a client's roles let it change something at the path of an operation. Others must not be able
// to use up the share of a space, with refused writes, checks or syncs.
func isInsider(state *fsm.State, who []sdk.Identity, op *sdk.Op) bool {
	most, _ := state.Accounts.Rights(who, tree.TargetOf(op))
	return most&^sdk.PermRead != 0
}

// releasesLock reports whether a write only gives up what the client holds: a lease, or ephemeral nodes of its session. Each
// of them has waited for a turn when it was made. The caller holds the state.
func releasesLock(state *fsm.State, session int64, who []sdk.Identity, op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpRevokeLease:
		_, code := state.Tree.Read(who, &sdk.Op{Kind: sdk.OpGetLease, Lease: op.Lease})
		return code == sdk.OK
	case sdk.OpDelete:
		stat, _ := state.Tree.Stat(op.Path)
		return stat.EphemeralOwner == session
	case sdk.OpMulti:
		return len(op.Ops) > 0 && !slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return !releasesLock(state, session, who, &part) })
	}
	return false
}
