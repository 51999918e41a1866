package closeroot

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Client has the requests that Run sends. *client.Client implements it.
type Client interface {
	access.Conn
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
	SetACL(ctx context.Context, path string, acl []sdk.ACL, version int32) (sdk.Stat, error)
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
}

// Run closes the root, and the nodes that have inherited its ACL. With dryRun it only returns the report.
func Run(ctx context.Context, c Client, dryRun bool) (*Report, error) {
	accounts, spaces, err := readUsers(ctx, c)
	if err != nil {
		return nil, err
	}
	acl, stat, err := c.GetACL(ctx, "/")
	if err != nil {
		return nil, err
	}
	w := walker{client: c, inheritable: inheritableFrom(acl), skipped: []string{sdk.GroveRoot, sdk.ZooKeeperRoot}, dryRun: dryRun}
	for _, space := range spaces { // a closed ACL would refuse what roles allow
		w.skipped = append(w.skipped, space.Path)
	}
	var t tally
	err = w.walk(ctx, t.add)
	if err == nil {
		err = t.refusals()
	}
	if err != nil && !dryRun {
		return nil, fmt.Errorf("%w; / is still open, so repeat the command", err)
	}
	if err != nil {
		return nil, err
	}
	if publicPerms(acl) == 0 {
		return t.report(accounts), nil
	}
	t.addRoot(acl, stat)
	if !dryRun {
		err = finish(ctx, w, &t, acl, stat)
	}
	return t.report(accounts), err
}

// finish closes the root, and then the open nodes that clients have created during the first walk.
func finish(ctx context.Context, w walker, t *tally, acl []sdk.ACL, stat sdk.Stat) error {
	err := retry.IfLost(ctx, func() error {
		now, _, err := w.client.GetACL(ctx, "/")
		if err == nil && publicPerms(now) != 0 { // otherwise the reply to an earlier attempt was lost
			_, err = w.client.SetACL(ctx, "/", closed(acl), stat.Aversion)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; repeat the command", err)
	}
	t.public, t.writable = nil, nil // the walk counts those nodes again
	err = w.walk(ctx, t.add)
	if err == nil {
		err = t.refusals()
	}
	if err != nil {
		return fmt.Errorf("%w; / is closed: repeat the command to see whether a new node is still readable", err)
	}
	return nil
}

// readUsers returns all accounts and spaces. Only a superuser sees them all, and may set every ACL.
func readUsers(ctx context.Context, c Client) ([]access.Account, []access.Space, error) {
	self, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if err != nil {
		return nil, nil, err
	}
	if !self.Caller.Admin {
		return nil, nil, errors.New("only an administrator can close the root")
	}
	accounts, err := access.Do(ctx, c, access.Request{Do: access.ListAccounts})
	if err != nil {
		return nil, nil, err
	}
	spaces, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces})
	return accounts.Accounts, spaces.Spaces, err
}
