package health

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// visibleTokens returns the IDs of the tokens that a client may list, or nil if no probe names a token.
func (e *Examiner) visibleTokens(ctx context.Context, probes []doctor.Probe, who []sdk.Identity) map[string]bool {
	hasAccount := slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential })
	if !hasAccount || !slices.ContainsFunc(probes, func(p doctor.Probe) bool { return len(p.Accounts.Expiring) > 0 }) {
		return nil
	}
	visible, request := map[string]bool{}, access.Request{Do: access.ListTokens}
	for {
		reply, _ := e.cluster.Access(ctx, sdk.Operator{Identities: who}, request) // after an error the tokens stay hidden
		for i := range reply.Tokens {
			visible[reply.Tokens[i].ID] = true
		}
		if reply.Next == "" {
			return visible
		}
		request.After = reply.Next
	}
}
