package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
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
	spaces, err := access.Do(ctx, session, access.Request{Do: access.ListSpaces})
	if err != nil {
		return nil, err
	}
	accounts, err := access.Do(ctx, session, access.Request{Do: access.ListAccounts})
	if err != nil {
		return nil, err
	}
	w := keyWalker{client: session, root: root, spaces: spaces.Spaces, accounts: accounts.Accounts, hasSSO: len(probes[i].Providers) > 0}
	paths, users, err := w.walk(ctx, maxKeys)
	if len(paths) == 0 && err == nil {
		return checkNewKeys(ctx, w)
	}
	if len(paths) == 0 {
		return nil, err
	}
	help := fmt.Sprintf("make each path a space. A space at once refuses every account without a role, so name all users of "+
		"the keys, as in 'grove space add NAME %s --owner USER,USER'", paths[0])
	if w.isAboveSpace(paths[0]) {
		help = fmt.Sprintf("spaces cannot nest, so move the key of %s into a space, or delete that key", paths[0])
	}
	return doctor.Findings{problem(help,
		"a login at the etcd port no longer opens the private keys in %s, so these users lose them: %s", list(paths), list(users))}, err
}

// checkNewKeys warns of a private root that has no key outside spaces now. A lock has a key only while a client holds it.
func checkNewKeys(ctx context.Context, w keyWalker) (doctor.Findings, error) {
	if len(w.outsideSpaces([]string{w.root})) == 0 {
		return nil, nil
	}
	acl, _, err := w.client.GetACL(ctx, w.root)
	users := w.losers(acl)
	if len(users) == 0 {
		return nil, err
	}
	help := fmt.Sprintf("if they use locks or leased keys there, add a space, as with 'grove space add NAME %s/PREFIX --owner USER'", w.root)
	return doctor.Findings{warning(help, "these users can no longer create etcd keys outside spaces: %s", list(users))}, nil
}

func admitsAllAtEtcd(p doctor.Probe) bool {
	return p.Logins != nil && slices.Contains(slices.Concat(p.Logins.Exposed, p.Logins.Other), "etcd.listen")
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
