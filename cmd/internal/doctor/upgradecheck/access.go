package upgradecheck

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// checkRoles names the roles that can do more after the confirmation.
func checkRoles(ctx context.Context, c *Cluster) (doctor.Findings, error) {
	if c.lacksAccounts() {
		return nil, nil
	}
	session, err := c.fullSession(ctx)
	if err != nil {
		return nil, err
	}
	reply, err := access.Do(ctx, session, access.Request{Do: access.ListRoles})
	var names []string
	for _, role := range reply.Roles {
		if role.Name != access.AdminRole && slices.Contains(role.Rights, access.RightSessions) {
			names = append(names, role.Name)
		}
	}
	if len(names) == 0 {
		return nil, err
	}
	return doctor.Findings{warning("if a role must not, run 'grove role revoke ROLE sessions'",
		"after the confirmation, these roles can also revoke the leases of other users: %s", list(names))}, nil
}

// checkRoot finds a root that every account can read. An upgraded member reports that in its vitals.
func checkRoot(ctx context.Context, c *Cluster) (doctor.Findings, error) {
	if c.lacksAccounts() || c.hasNewVitals() {
		return nil, nil
	}
	if !slices.ContainsFunc(c.Probes, func(p doctor.Probe) bool { return p.Accounts.Count > 0 }) {
		return nil, errors.New("no admin port has said whether the cluster has accounts")
	}
	session, err := c.Session(ctx)
	if err != nil {
		return nil, err
	}
	acl, _, err := session.GetACL(ctx, "/")
	if errors.Is(err, sdk.CodeNoAuth) {
		return nil, nil
	}
	if !own.IsReadable(acl) {
		return nil, err
	}
	return doctor.Findings{doctor.ReadableRoot}, nil
}
