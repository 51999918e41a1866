package gate

import (
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// WhyRefused returns why the gate would refuse a client an operation that its roles and the ACL allow, or "". It uses the
// checks that judge the real request. The caller holds the state.
func WhyRefused(state *fsm.State, who []sdk.Identity, op *sdk.Op, loginRequired, hasSuper bool) string {
	switch {
	case loginRequired && !(sdk.Requirement{Named: true, AnyDigest: true}).Admits(who):
		return "the server asks for a login first"
	case !op.Kind.Writes():
		return ""
	case isServersAlone(op):
		return "only the server writes the nodes of leases, and the authors of rules"
	case passesClosedRoot(state, who, op):
		return "an open " + sdk.ZooKeeperRoot + " allows only what the ACL of / allows"
	case changesOthersQuota(state, who, op, hasSuper):
		return "an open ACL does not let a client change a quota: the nearest node above that is not open decides"
	}
	return ""
}
