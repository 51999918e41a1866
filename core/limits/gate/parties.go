package gate

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// outside is the party of the writes that no space pays for.
var outside = &access.Space{Weight: 1}

// bystanders is the party for the syncs and lease grants of clients that write in no space. So these do not wait behind the
// large or refused writes outside. No space can have its name.
var bystanders = &access.Space{Name: "/", Weight: 1}

// pipelines is the party of the pipelined writes while they yield to single writes.
var pipelines = &access.Space{Name: scheduler.Pipelines, Weight: 1}

// A multi counts as the release of locks only up to this size. It could repeat one delete.
const (
	maxReleaseOps   = 8
	maxReleaseBytes = 4 << 10
)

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
	parts := op.Ops
	if op.Kind == sdk.OpKeys {
		parts = keys.Possible(op)
	}
	if len(parts) == 0 {
		parts = []sdk.Op{*op}
	}
	var home *access.Space // found when it is first needed
	for i := range parts {
		part := &parts[i]
		party := state.Accounts.SpaceOf(part.Path)
		switch info := part.Kind.Info(); {
		case party != nil && (succeeded && info.Modifies || isInsider(state, who, part)):
		case party == nil && info.Request.Path && part.Kind != sdk.OpSync:
			party = outside
		default: // it has no path of its own, or the client has no role there
			if home == nil {
				home = cmp.Or(state.Accounts.HomeOf(who), outside)
			}
			party = home
		}
		at := slices.IndexFunc(charges, func(c charge) bool { return c.party == party })
		if at < 0 {
			at, charges = len(charges), append(charges, charge{party: party})
		}
		charges[at].bytes += part.Size()
		charges[at].cost += max(part.Size(), scheduler.SmallWrite)
	}
	return charges
}

// isBystander reports whether a write is a small sync or lease grant for which no space pays.
func isBystander(op *sdk.Op, c charge) bool {
	return (op.Kind == sdk.OpSync || op.Kind == sdk.OpGrantLease) && c.party == outside && c.cost <= scheduler.SmallWrite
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
		_, code := state.Tree.Read(who, &sdk.Op{Kind: sdk.OpGetLease, Lease: op.Lease, Limit: -1})
		return code == sdk.OK
	case sdk.OpDelete, sdk.OpTryRemove:
		stat, _ := state.Tree.Stat(op.Path)
		return stat.EphemeralOwner == session
	case sdk.OpMulti:
		return len(op.Ops) > 0 && len(op.Ops) <= maxReleaseOps && op.Size() <= maxReleaseBytes &&
			!slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return !releasesLock(state, session, who, &part) })
	}
	return false
}
