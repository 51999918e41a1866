package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
)

// foundersTimeout limits how long 'member add' asks the members about their configurations.
const foundersTimeout = 3 * time.Second

// warnOfFounders prints a warning for each member that would found a new cluster if it lost its data folder. If the admin
// port does not tell, it warns of a member that has been alone until now.
func warnOfFounders(ctx context.Context, env *cli.Env, members []sdk.Member, added string) {
	ctx, cancel := context.WithTimeout(ctx, foundersTimeout)
	defer cancel()
	var found doctor.Findings
	var probes []doctor.Probe
	report, server, err := env.Conn.ClusterReport(ctx)
	if err == nil {
		probes = prober{env: env, report: report, server: server}.all(ctx)
		doctor.CheckFounders(&found, report, probes)
	}
	for _, f := range found {
		fmt.Fprintf(env.Out.Stderr, "warning: %s: %s\n", f.Text, f.Help)
	}
	for _, m := range members {
		answered := slices.ContainsFunc(probes, func(p doctor.Probe) bool { return p.ID == m.ID && p.Error == "" })
		if len(members) == 2 && m.ID != added && !answered {
			fmt.Fprintf(env.Out.Stderr, "warning: unless %s has cluster.join, it would start a new, empty cluster if it lost its data directory\n", m.ID)
		}
	}
}
