package cluster

import (
	"context"
	"fmt"
	"regexp"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// otherServer matches the problem of a member at whose address a server of another cluster or of another name answers.
// The refusals in it are part of the protocol between members.
var otherServer = regexp.MustCompile(`this is cluster |another cluster|this (node )?is \S+, and not |leads to \S+, and not to `)

// checkObserver asks the cluster about a new observer. It removes the observer again if another server answers at its
// address. It only warns if none answers, because the observer may start later.
func checkObserver(ctx context.Context, env *cli.Env, c *client.Client, id string) error {
	report, _, err := env.Conn.ClusterReport(ctx)
	if err != nil {
		fmt.Fprintf(env.Out.Stderr, "warning: %s was added, and not checked: %v\n", id, err)
		return nil
	}
	for _, m := range report.Members {
		switch {
		case m.ID != id || m.Problem == "":
		case !otherServer.MatchString(m.Problem):
			fmt.Fprintf(env.Out.Stderr, "warning: %s does not take part yet (%s): check that it runs with --cluster.join\n", id, m.Problem)
		default:
			if _, _, err := c.Reconfig(ctx, sdk.Reshape{Leaving: id, Version: -1}); err != nil {
				return fmt.Errorf("%s cannot join (%s), and is still listed: run 'grove member remove %s': %w", id, m.Problem, id, err)
			}
			return fmt.Errorf("%s was not added: %s; move its data directory away, and start it with this ID, --cluster.join, "+
				"and only itself in cluster.members", id, m.Problem)
		}
	}
	return nil
}
