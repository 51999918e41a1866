package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/closeroot"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// checkEtcdLogins names the users that lose private keys. At a port that requires neither a certificate nor a login, the
// last release has given those keys to every login.
func checkEtcdLogins(ctx context.Context, c *Cluster) (doctor.Findings, error) {
	probes, err := c.vitals()
	i := slices.IndexFunc(probes, admitsAllAtEtcd)
	if i < 0 || c.lacksAccounts() && len(probes[i].Providers) == 0 {
		return nil, err
	}
	session, err := c.fullSession(ctx)
	if err != nil {
		return nil, err
	}
	root, err := findKeyRoot(ctx, session)
	if err != nil {
		return nil, err
	}
	users, err := usersThatLoseKeys(ctx, session, root, &probes[i])
	if err != nil || len(users) == 0 {
		return nil, err
	}
	help := fmt.Sprintf("give each user of the keys a role, as with 'grove space add etcd %s --owner USER'", root)
	return doctor.Findings{problem(help,
		"a login at the etcd port no longer opens the private keys in %s, so these users lose them: %s", root, list(users))}, nil
}

func admitsAllAtEtcd(p doctor.Probe) bool {
	return p.Logins != nil && slices.Contains(slices.Concat(p.Logins.Exposed, p.Logins.Other), "etcd.listen")
}

func usersThatLoseKeys(ctx context.Context, session *client.Client, root string, p *doctor.Probe) (users []string, err error) {
	acl, stat, err := session.GetACL(ctx, root)
	if err != nil || stat.NumChildren == 0 {
		return nil, err
	}
	spaces, err := access.Do(ctx, session, access.Request{Do: access.ListSpaces})
	if err != nil || slices.ContainsFunc(spaces.Spaces, func(s access.Space) bool { return sdk.Below(root, s.Path) }) {
		return nil, err
	}
	var private sdk.Perm
	for _, entry := range acl {
		if entry.Identity == tree.KeyClients {
			private |= entry.Perms &^ sdk.PermAdmin // etcd's clients set no ACL
		}
	}
	accounts, err := access.Do(ctx, session, access.Request{Do: access.ListAccounts})
	for _, account := range accounts.Accounts {
		if closeroot.Lacks(account, acl, private) {
			users = append(users, account.Name)
		}
	}
	if len(p.Providers) > 0 && closeroot.Lacks(access.Account{}, acl, private) {
		users = append(users, "the SSO users")
	}
	return users, err
}

// maxSearched limits the nodes among which findKeyRoot searches.
const maxSearched = 2000

// findKeyRoot returns the root of etcd's keys. No member tells etcd.root, so it searches the tree from the top.
func findKeyRoot(ctx context.Context, session *client.Client) (string, error) {
	queue := []string{admit.UsualKeyRoot, "/"}
	for i := 0; i < min(len(queue), maxSearched); i++ {
		isRoot, err := rules.IsKeyRoot(ctx, session, queue[i])
		if isRoot || err != nil {
			return queue[i], err
		}
		if len(queue) >= maxSearched || queue[i] == sdk.GroveRoot {
			continue
		}
		names, _, err := session.Children(ctx, queue[i])
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return "", err
		}
		for _, name := range names {
			queue = append(queue, sdk.JoinPath(queue[i], name))
		}
	}
	return "", fmt.Errorf("etcd.root is not among the first %d nodes from the top", maxSearched)
}
