package admit

import (
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// traced is the failure of a module together with what the module has printed: its log lines, and the message and the place
// of its panic. That can quote whatever the rule has read, so it is no part of the error's text.
type traced interface {
	error
	Trace() string
}

// traceFor returns the trace of a record if a client manages the rule and may read all that the rule has read. Having made
// the write is not enough.
func (d *Door) traceFor(r *Record, who []sdk.Identity) string {
	if r.Trace == "" || sdk.IsSuper(who) {
		return r.Trace
	}
	var open bool
	d.roles.ViewAccounts(func(t *accounts.Table) { open = r.openTo(t, who, r.Paths...) })
	if !open || !d.aclsAllow(r, who) || !d.manages(who, r.Denial.Validator) {
		return ""
	}
	return r.Trace
}

// manages reports whether a client may change a rule.
func (d *Door) manages(who []sdk.Identity, rule string) bool {
	return d.nodes.Allowed(who, &sdk.Op{Kind: sdk.OpSetData, Path: sdk.JoinPath(RulesRoot, rule)}) == sdk.OK
}
