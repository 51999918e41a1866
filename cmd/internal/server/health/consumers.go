package health

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// consumerOwners returns a client's user, and the accounts whose streams the client may list. It returns nil if no NATS
// consumer has missed changes.
func (e *Examiner) consumerOwners(ctx context.Context, probes []doctor.Probe, who []sdk.Identity) []string {
	user := access.UserOf(who)
	if user == "" || !slices.ContainsFunc(probes, doctor.Probe.HasLosses) {
		return nil
	}
	accounts, request := []string{user}, access.Request{Do: access.ListStreams}
	for {
		reply, _ := e.cluster.Access(ctx, sdk.Operator{Identities: who}, request) // after an error the accounts stay hidden
		for i := range reply.Streams {
			accounts = append(accounts, reply.Streams[i].Account)
		}
		if reply.Next == "" {
			return accounts
		}
		request.After = reply.Next
	}
}
