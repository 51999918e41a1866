package natsconsumers

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const accountsInterval = 20 * time.Second

// Accounts answers requests about accounts.
type Accounts interface {
	Access(ctx context.Context, by sdk.Operator, request access.Request) (access.Reply, error)
}

// SendAccounts gives the NATS process the names of the accounts while its metrics count consumers without a known owner,
// until ctx ends. That process stores only hashes of the owners, and no plugin can list the accounts.
func (c *Client) SendAccounts(ctx context.Context, accounts Accounts, metrics func() []sdk.Metric) {
	tick := time.NewTicker(accountsInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if !slices.ContainsFunc(metrics(), lacksOwner) {
			continue
		}
		names, err := namesOf(ctx, accounts)
		if err == nil && len(names) > 0 {
			_, _ = c.request(ctx, viewer{AllAccounts: names}) // the next round tries again
		}
	}
}

func lacksOwner(m sdk.Metric) bool {
	return m.Name == "nats_consumers" && m.Labels["account"] == "(shared)" && m.Value > 0
}

func namesOf(ctx context.Context, accounts Accounts) (names []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	request := access.Request{Do: access.ListAccounts}
	for {
		reply, err := accounts.Access(ctx, sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
		if err != nil {
			return nil, err
		}
		for i := range reply.Accounts {
			names = append(names, reply.Accounts[i].Name)
		}
		if reply.Next == "" {
			return names, nil
		}
		request.After = reply.Next
	}
}
