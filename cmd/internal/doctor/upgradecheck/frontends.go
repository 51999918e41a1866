package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/plugins"
)

const (
	natsFrontend = "nats"

	// The last release refuses the key trusted.
	trustHelp = "add 'trusted: true' to the entry when you replace the binary"
)

// checkFrontends names the frontends that the sandbox will confine. On an upgraded member, they must serve.
func checkFrontends(ctx context.Context, c *Cluster) (found doctor.Findings, err error) {
	probes, err := c.vitals()
	var confined []string
	for _, p := range probes {
		own := slices.DeleteFunc(slices.Clone(p.Frontends), isPartOfGrove)
		if len(own) == 0 {
			continue
		}
		if c.isUpgraded(p.ID) {
			found = append(found, failingFrontends(p.ID, own)...)
			continue
		}
		var names []string
		for _, f := range own {
			names = append(names, f.Name)
		}
		confined = append(confined, names...)
		if p.Logins != nil && p.Logins.Required {
			refused, systemErr := checkSystem(ctx, c, p.ID, names)
			found, err = append(found, refused...), errors.Join(err, systemErr)
		}
	}
	if len(confined) > 0 {
		slices.Sort(confined)
		found = append(found, warning("give a frontend that creates files its own directory, or "+trustHelp+"; see 'grove manual frontend-reference'",
			"a sandbox will close the member's files, and the numbers of its ports without a login, to these frontends: %s",
			list(slices.Compact(confined))))
	}
	return found, err
}

// isPartOfGrove reports whether a frontend is the member's own program, which gets no sandbox. It then has no build.
func isPartOfGrove(f doctor.Frontend) bool {
	return f.Name == natsFrontend || f.Name == config.EtcdName || f.State == plugins.Running && f.Build == ""
}

func failingFrontends(member string, frontends []doctor.Frontend) (found doctor.Findings) {
	for _, f := range frontends {
		if f.State != plugins.Running || f.CrashLoop {
			found = append(found, problem("read the member's log, and see 'grove manual frontend-reference' for the sandbox",
				"%s: the frontend %s does not serve its clients on the new release", member, f.Name))
		}
	}
	return found
}

// checkSystem finds a member that requires logins, and will start no frontend because it cannot confine a process.
func checkSystem(ctx context.Context, c *Cluster, member string, frontends []string) (doctor.Findings, error) {
	values, err := c.command(ctx, member, "environment")
	if err != nil {
		return nil, err
	}
	system := fmt.Sprint(values["os.name"], " ", values["os.version"], " on ", values["os.arch"])
	if canConfine(system) {
		return nil, nil
	}
	return doctor.Findings{problem("upgrade to Linux 6.12 or later, or "+trustHelp,
		"%s requires logins, and %s cannot confine a process, so these frontends will not start: %s", member, system, list(frontends))}, nil
}

// canConfine reports whether a system, such as "linux 6.12.3 on amd64", is new enough for the whole sandbox.
func canConfine(system string) bool {
	var major, minor int
	var arch, release string
	if _, err := fmt.Sscanf(system, "linux %s on %s", &release, &arch); err != nil {
		return false
	}
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor) // an unknown release counts as old
	return (arch == "amd64" || arch == "arm64") && (major > 6 || major == 6 && minor >= 12)
}
