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

// findLeaderTimeout limits how long findLeader waits for the members to answer.
const findLeaderTimeout = time.Second

// findLeader returns the ID of the member that claims to lead, or "" if none does in time. It sends the four-letter word
// srvr to the client ports of all members at once. A single member answers "standalone" and does not count as a leader.
// findLeader skips an address that does not identify one member: a wildcard, or one that several members report from
// different machines.
func findLeader(ctx context.Context, conn *cli.Connection, members []sdk.Member) (id string) {
	config, err := conn.ClientConfig()
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, findLeaderTimeout)
	defer cancel()
	leaders := make(chan string, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		shared := slices.ContainsFunc(members[i+1:], func(o sdk.Member) bool { return o.Clients == m.Clients }) ||
			slices.ContainsFunc(members[:i], func(o sdk.Member) bool { return o.Clients == m.Clients })
		if shared || parse.IsWildcard(m.Clients) {
			continue
		}
		wg.Go(func() {
			if isLeader(ctx, config, m.Clients) {
				leaders <- m.ID
				cancel() // stop waiting for the others
			}
		})
	}
	wg.Wait()
	close(leaders)
	return <-leaders
}

// reportedLeader returns the ID of the leader in the cluster report, or "". ZooKeeper has no such report.
func reportedLeader(ctx context.Context, conn *cli.Connection) string {
	report, _, err := conn.ClusterReport(ctx)
	if err != nil {
		return ""
	}
	for _, m := range report.Members {
		if m.Leads {
			return m.ID
		}
	}
	return ""
}

// isLeader asks a server whether it is the leader.
func isLeader(ctx context.Context, config client.Config, address string) bool {
	report, err := cli.FourLetterWord(ctx, config, address, "srvr")
	return err == nil && strings.Contains(report, "\nMode: leader\n")
}
