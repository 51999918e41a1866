package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// leaderTime is how long the members have to say whether they lead.
const leaderTime = time.Second

// findLeader is the member that says of itself that it leads; "" when none says so in time. All are asked at once, where
// they listen for clients, by the four-letter word srvr; a member alone, which is "standalone", is none. An address that
// is not that of one member, such as 0.0.0.0 or what several have, each on its own machine, is not asked.
func findLeader(ctx context.Context, conn *cli.Connection, members []sdk.Member) (id string) {
	config, err := conn.ClientConfig()
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	said := make(chan string, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		shared := slices.ContainsFunc(members[i+1:], func(o sdk.Member) bool { return o.Clients == m.Clients }) ||
			slices.ContainsFunc(members[:i], func(o sdk.Member) bool { return o.Clients == m.Clients })
		if shared || parse.IsWildcard(m.Clients) {
			continue
		}
		all.Go(func() {
			if leads(ctx, config, m.Clients) {
				said <- m.ID
				cancel() // the others need not be waited for
			}
		})
	}
	all.Wait()
	close(said)
	return <-said
}

// leads asks a server whether it leads.
func leads(ctx context.Context, config client.Config, address string) bool {
	report, err := cli.FourLetterWord(ctx, config, address, "srvr")
	return err == nil && strings.Contains(report, "\nMode: leader\n")
}
