package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/closeroot"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// maxKeys limits the nodes whose ACLs checkEtcdLogins reads.
const maxKeys = 100_000

// aclReader has the requests that keyWalker sends.
type aclReader interface {
	subtree.ChildLister
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
}

// keyWalker finds the keys outside spaces that a user has had only because of a login at the etcd port.
type keyWalker struct {
	client   aclReader
	root     string
	spaces   []access.Space
	accounts []access.Account
	hasSSO   bool
}

// keyNode holds the users that lose a node, and the paths of the children that the walk must read.
type keyNode struct {
	losers, children []string
}

// walk returns the highest private nodes, and the users that lose them. It reads at most limit nodes.
func (w keyWalker) walk(ctx context.Context, limit int) (paths, users []string, _ error) {
	if len(w.losers([]sdk.ACL{{Perms: sdk.PermAll, Identity: tree.KeyClients}})) == 0 {
		return nil, nil, nil
	}
	for level, left := w.outsideSpaces([]string{w.root}), limit; len(level) > 0; {
		left -= len(level)
		if left < 0 {
			return paths, users, fmt.Errorf("%s has more than %d nodes outside spaces", w.root, limit)
		}
		nodes, err := subtree.Parallel(ctx, level, func(ctx context.Context, path string) (keyNode, error) {
			n, err := w.visit(ctx, path)
			if errors.Is(err, sdk.CodeNoNode) { // another client has deleted it
				err = nil
			}
			return n, err
		})
		if err != nil {
			return paths, users, err
		}
		var next []string
		for i, n := range nodes {
			if len(n.losers) > 0 {
				paths = append(paths, level[i])
				users = slices.Compact(slices.Sorted(slices.Values(append(users, n.losers...))))
			}
			next = append(next, n.children...)
		}
		level = w.outsideSpaces(next)
	}
	return paths, users, nil
}

func (w keyWalker) outsideSpaces(paths []string) []string {
	return slices.DeleteFunc(paths, func(path string) bool {
		return slices.ContainsFunc(w.spaces, func(s access.Space) bool { return sdk.Below(path, s.Path) })
	})
}

// isAboveSpace reports whether a node is an ancestor of a space.
func (w keyWalker) isAboveSpace(path string) bool {
	return slices.ContainsFunc(w.spaces, func(s access.Space) bool { return sdk.Below(s.Path, path) })
}

// visit ignores the ACL of an empty root, and of a node above a space unless it is a key. A team needs only its roles.
func (w keyWalker) visit(ctx context.Context, path string) (n keyNode, _ error) {
	acl, stat, err := w.client.GetACL(ctx, path)
	if err != nil || path == w.root && stat.NumChildren == 0 {
		return n, err
	}
	n.losers = w.losers(acl)
	if w.isAboveSpace(path) {
		data, _, err := w.client.Get(ctx, path)
		if err != nil {
			return keyNode{}, err
		}
		if data == nil || path == w.root { // only a parent of keys
			n.losers = nil
		}
	} else if len(n.losers) > 0 || stat.NumChildren == 0 {
		return n, nil
	}
	names, _, err := w.client.Children(ctx, path)
	for _, name := range slices.Sorted(slices.Values(names)) {
		n.children = append(n.children, sdk.JoinPath(path, name))
	}
	return n, err
}

// losers returns the users to whom an ACL gives less than to the clients of the keys.
func (w keyWalker) losers(acl []sdk.ACL) (users []string) {
	var private sdk.Perm
	for _, entry := range acl {
		if entry.Identity == tree.KeyClients {
			private |= entry.Perms &^ sdk.PermAdmin // etcd's clients set no ACL
		}
	}
	for _, account := range w.accounts {
		if closeroot.Lacks(account, acl, private) {
			users = append(users, account.Name)
		}
	}
	if w.hasSSO && closeroot.Lacks(access.Account{}, acl, private) {
		users = append(users, "the SSO users")
	}
	return users
}
