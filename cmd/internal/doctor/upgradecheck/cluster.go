package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// Cluster gives the checks their facts.
type Cluster struct {
	Report *zookeeper.ClusterReport
	Server string // the address that has sent the report
	Probes []doctor.Probe

	// Session returns the same session, or the same error, at each call.
	Session func(context.Context) (*client.Client, error)
	// Page decodes a page of a member's admin port.
	Page func(ctx context.Context, member, path string, into any) error
}

// vitals returns the probes that have vitals. The error names the other members.
func (c *Cluster) vitals() (probes []doctor.Probe, err error) {
	var missing []string
	for _, m := range c.Report.Members {
		i := slices.IndexFunc(c.Probes, func(p doctor.Probe) bool { return p.ID == m.ID && p.Error == "" })
		if i < 0 {
			missing = append(missing, m.ID)
		} else {
			probes = append(probes, c.Probes[i])
		}
	}
	if len(missing) > 0 {
		err = fmt.Errorf("no admin port has reported on %s", list(missing))
	}
	return probes, err
}

// isUpgraded reports whether a member runs this release.
func (c *Cluster) isUpgraded(id string) bool {
	return slices.ContainsFunc(c.Report.Members, func(m zookeeper.MemberReport) bool { return m.ID == id && m.Level >= feature.Newest })
}

// hasNewVitals reports whether an upgraded member has sent vitals, from which doctor's other checks learn more.
func (c *Cluster) hasNewVitals() bool {
	return slices.ContainsFunc(c.Probes, func(p doctor.Probe) bool { return p.Error == "" && p.Serving && c.isUpgraded(p.ID) })
}

// lacksAccounts reports whether the cluster is known to have no accounts.
func (c *Cluster) lacksAccounts() bool {
	return slices.ContainsFunc(c.Probes, func(p doctor.Probe) bool { return p.Error == "" && p.Serving && p.Accounts.Count == 0 })
}

// fullSession returns a session from which no list hides an entry.
func (c *Cluster) fullSession(ctx context.Context) (*client.Client, error) {
	session, err := c.Session(ctx)
	if err != nil || c.lacksAccounts() {
		return session, err
	}
	self, err := access.Do(ctx, session, access.Request{Do: access.Self})
	if err == nil && !self.Caller.Admin {
		err = errors.New("that needs the login of an administrator")
	}
	return session, err
}

// command decodes the answer of a member to a command of ZooKeeper's AdminServer.
func (c *Cluster) command(ctx context.Context, member, name string) (values map[string]any, err error) {
	if err := c.Page(ctx, member, "/commands/"+name, &values); err != nil {
		return nil, fmt.Errorf("%s: %w", member, err)
	}
	if refusal := values["error"]; refusal != nil {
		return nil, fmt.Errorf("%s: %v", member, refusal)
	}
	return values, nil
}
