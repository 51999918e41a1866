package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
)

// versionsTimeout limits how long a firewall in front of the admin port delays the list of members.
const versionsTimeout = 2 * time.Second

// fetchVersions returns the versions by member ID. It asks the admin port of the server that sent the report, and returns
// no versions if that port does not answer, or belongs to another server.
func fetchVersions(ctx context.Context, env *cli.Env, view survey.Result) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
	defer cancel()
	admin := newProber(env, view).admin(ctx)
	if admin == "" {
		return nil
	}
	var probes []doctor.Probe
	err := env.Admin.GetJSON(ctx, admin, "/vitals", &probes)
	if err != nil || !slices.ContainsFunc(probes, func(p doctor.Probe) bool { return p.Instance == view.Report.Instance }) {
		return nil
	}
	versions := make(map[string]string)
	for _, p := range probes {
		versions[p.ID] = p.Version
	}
	return versions
}

// printVersions prints a line for each version, with the members that run it.
func printVersions(w io.Writer, rows []memberRow) {
	members := make(map[string][]string)
	for _, m := range rows {
		if m.Version != "" {
			members[m.Version] = append(members[m.Version], m.ID)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(members)) {
		fmt.Fprintf(w, "version %s: %s\n", version, strings.Join(members[version], ", "))
	}
}
