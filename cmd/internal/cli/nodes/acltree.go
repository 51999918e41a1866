package nodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/subtree"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// workingACL returns acl, with one more entry if the client needs it to keep these permissions.
func workingACL(ctx context.Context, conn *cli.Connection, c *client.Client, acl []sdk.ACL, needs sdk.Perm) ([]sdk.ACL, error) {
	config, err := conn.ClientConfig()
	if err != nil {
		return nil, err
	}
	return subtree.WorkingACL(ctx, c, config.Auth, acl, needs)
}

// managedSubtrees lists the nodes whose ACLs the servers and their frontends set. A new ACL there would reveal the history
// of private nodes, let clients change the members, or lock out a frontend.
var managedSubtrees = []string{
	sdk.FrontendsRoot, history.EntriesRoot, sdk.LeasesRoot, sdk.ZooKeeperRoot + "/config", sdk.ZooKeeperRoot + "/validators",
}

// aclChange replaces the ACLs of a subtree.
type aclChange struct {
	client  *client.Client
	acl     []sdk.ACL
	working []sdk.ACL // acl, or a longer one with which the client can still list and change a node
	notes   io.Writer // receives a line for each managed subtree that keeps its ACLs
}

// run gives each node the working ACL before it lists the children, so no client that loses its permissions can add a child
// unseen. It sets the final ACL only when it has reached all nodes, so the user can repeat the command after a refusal.
func (a aclChange) run(ctx context.Context, root string) error {
	var done [][]string // by depth
	for level := []string{root}; len(level) > 0; {
		below, err := cli.Parallel(ctx, level, func(ctx context.Context, path string) ([]string, error) {
			children, err := a.setAndList(ctx, path)
			if errors.Is(err, sdk.CodeNoNode) && path != root { // another client deleted it
				return nil, nil
			}
			return children, err
		})
		if err != nil && len(done) > 0 {
			return fmt.Errorf("%w; only a part of %s has the new ACL, and you keep the permission to repeat the command", err, root)
		}
		if err != nil {
			return err
		}
		done, level = append(done, level), slices.DeleteFunc(slices.Concat(below...), a.skips)
	}
	if slices.Equal(a.working, a.acl) {
		return nil
	}
	for _, level := range slices.Backward(done) {
		_, err := cli.Parallel(ctx, level, func(ctx context.Context, path string) (none struct{}, err error) {
			if _, err = a.set(ctx, path, a.acl); errors.Is(err, sdk.CodeNoNode) {
				err = nil
			}
			return none, err
		})
		if err != nil {
			return fmt.Errorf("%w; all nodes have the new ACL, but some still have an entry for you too", err)
		}
	}
	return nil
}

func (a aclChange) set(ctx context.Context, path string, acl []sdk.ACL) (stat sdk.Stat, err error) {
	err = cli.Retry(ctx, func() (err error) {
		stat, err = a.client.SetACL(ctx, path, acl, sdk.AnyVersion)
		return err
	})
	return stat, err
}

// setAndList gives a node the working ACL, and returns the paths of its children.
func (a aclChange) setAndList(ctx context.Context, path string) ([]string, error) {
	stat, err := a.set(ctx, path, a.working)
	if err != nil || stat.NumChildren == 0 {
		return nil, err
	}
	names, _, err := a.client.Children(ctx, path)
	for i, name := range names {
		names[i] = sdk.JoinPath(path, name)
	}
	return names, err
}

// skips reports whether path is the root of a managed subtree, and tells the user if so.
func (a aclChange) skips(path string) bool {
	managed := slices.Contains(managedSubtrees, path)
	if managed {
		fmt.Fprintf(a.notes, "note: %s keeps its ACLs, because the servers manage them\n", path)
	}
	return managed
}
