package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/core/state/history"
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
	notes   io.Writer // receives a line for each refusal, and for each managed subtree that keeps its ACLs
}

// aclTarget holds what has happened to one node.
type aclTarget struct {
	path            string
	widened         bool  // the node has the working ACL, which differs from the final one
	unset, unlisted error // why the server has refused the ACL, and the list of children
}

// run changes all nodes that the client may change, and names the others.
func (a aclChange) run(ctx context.Context, root string) error {
	byDepth, err := a.descend(ctx, root)
	if err == nil && !slices.Equal(a.working, a.acl) {
		err = a.finish(ctx, byDepth)
	}
	all := slices.Concat(byDepth...)
	if err == nil && len(all) == 1 { // one line is enough
		return all[0].refusal()
	}
	refused := slices.DeleteFunc(slices.Clone(all), func(t *aclTarget) bool { return t.refusal() == nil })
	slices.SortFunc(refused, func(x, y *aclTarget) int { return subtree.ComparePaths(x.path, y.path) })
	for _, t := range refused {
		fmt.Fprintln(a.notes, "grove:", t.refusal())
	}
	if err == nil && len(refused) > 0 {
		return fmt.Errorf("setacl %s: the server has refused %d of %d nodes; the others have the new ACL", root, len(refused), len(all))
	}
	return err
}

// descend gives each node the working ACL before it lists the children, so no client that loses its permissions can add a
// child unseen. It returns the nodes by depth.
func (a aclChange) descend(ctx context.Context, root string) (byDepth [][]*aclTarget, _ error) {
	for level := []*aclTarget{{path: root}}; len(level) > 0; {
		below, err := subtree.Parallel(ctx, level, func(ctx context.Context, t *aclTarget) ([]*aclTarget, error) {
			children, err := a.setAndList(ctx, t)
			if errors.Is(err, sdk.CodeNoNode) && t.path != root { // another client deleted it
				t.unset, err = nil, nil
			}
			return children, err
		})
		if err != nil && len(byDepth) == 0 {
			return nil, err
		}
		if byDepth = append(byDepth, level); err != nil {
			return byDepth, fmt.Errorf("%w; only a part of %s has the new ACL, and you keep the permission to repeat the command", err, root)
		}
		level = slices.DeleteFunc(slices.Concat(below...), func(t *aclTarget) bool { return a.skips(t.path) })
	}
	return byDepth, nil
}

// finish sets the final ACL, children first, so that the user can repeat an interrupted command. It also tries the nodes
// that did not get the working ACL, because a validator may have refused only the added entry.
func (a aclChange) finish(ctx context.Context, byDepth [][]*aclTarget) error {
	for _, level := range slices.Backward(byDepth) {
		_, err := subtree.Parallel(ctx, level, func(ctx context.Context, t *aclTarget) (none struct{}, err error) {
			switch _, err = a.set(ctx, t.path, a.acl); {
			case err == nil, errors.Is(err, sdk.CodeNoNode):
				t.unset, err = nil, nil
			case isRefusal(err):
				t.unset, err = err, nil
			}
			return none, err
		})
		if err != nil {
			return fmt.Errorf("%w; some nodes have an entry for you besides the new ACL, so repeat the command", err)
		}
	}
	return nil
}

func (a aclChange) set(ctx context.Context, path string, acl []sdk.ACL) (stat sdk.Stat, err error) {
	err = retry.IfLost(ctx, func() (err error) {
		stat, err = a.client.SetACL(ctx, path, acl, sdk.AnyVersion)
		return err
	})
	return stat, err
}

// setAndList gives a node the working ACL, and returns its children. It notes refusals in t, and returns other errors.
func (a aclChange) setAndList(ctx context.Context, t *aclTarget) (children []*aclTarget, _ error) {
	stat, err := a.set(ctx, t.path, a.working)
	t.widened = err == nil && !slices.Equal(a.working, a.acl)
	if isRefusal(err) {
		t.unset = err
	} else if err != nil || stat.NumChildren == 0 {
		return nil, err
	}
	var names []string
	err = retry.IfLost(ctx, func() (err error) {
		names, _, err = a.client.Children(ctx, t.path)
		return err
	})
	if errors.Is(err, sdk.CodeNoAuth) {
		t.unlisted, err = err, nil
	}
	for _, name := range names {
		children = append(children, &aclTarget{path: sdk.JoinPath(t.path, name)})
	}
	return children, err
}

// isRefusal reports whether an ACL or a validator has refused a request for one node.
func isRefusal(err error) bool {
	_, denied := errors.AsType[*sdk.Refusal](err)
	return denied || errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeBadArguments)
}

// refusal returns what the server has refused and what follows from it, or nil.
func (t *aclTarget) refusal() error {
	err := cmp.Or(t.unset, t.unlisted)
	if t.unset != nil && t.widened {
		err = fmt.Errorf("%w; the node has an entry for you besides the new ACL", err)
	}
	if t.unlisted != nil {
		err = fmt.Errorf("%w; you may not list it, so any nodes below it keep their ACLs", err)
	}
	return err
}

// skips reports whether path is the root of a managed subtree, and tells the user if so.
func (a aclChange) skips(path string) bool {
	managed := slices.Contains(managedSubtrees, path)
	if managed {
		fmt.Fprintf(a.notes, "note: %s keeps its ACLs, because the servers manage them\n", path)
	}
	return managed
}
