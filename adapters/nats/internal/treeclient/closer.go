package treeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// ownACL returns the ACL of the adapter's nodes. The scheme auth stands for the identity of the session.
func ownACL() []sdk.ACL {
	return []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}, {Perms: sdk.PermRead, Identity: sdk.Anyone}}
}

// closer creates the ancestors of the adapters' nodes, and gives the adapter's ACL to the nodes that a session without
// its identity has created. Several adapters may run one at the same time.
type closer struct {
	session *Session // has the adapter's identity
	changed int      // the nodes that it has closed or deleted
}

func (c *closer) run(ctx context.Context) error {
	root, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: "/"})
	if err != nil {
		return fmt.Errorf("/: %w", err)
	}
	// Validators and history also live below /grove, so whoever controls the root controls it.
	if err := c.create(ctx, sdk.GroveRoot, root.ACL); err != nil {
		return err
	}
	if err := c.create(ctx, sdk.FrontendsRoot, ownACL()); err != nil {
		return err
	}
	if err := c.closeFrontendsRoot(ctx); err != nil {
		return fmt.Errorf("%s: %w", sdk.FrontendsRoot, err)
	}
	return c.closeSubtree(ctx, ownRoot)
}

func (c *closer) create(ctx context.Context, path string, acl []sdk.ACL) error {
	_, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl})
	if err != nil && !errors.Is(err, sdk.CodeNodeExists) {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// closeFrontendsRoot leaves world:anyone only the permission to read. It keeps the entries for other identities, because
// other frontends have their nodes there too.
func (c *closer) closeFrontendsRoot(ctx context.Context) error {
	node, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: sdk.FrontendsRoot})
	if err != nil {
		return err
	}
	if node.Stat.EphemeralOwner != 0 { // it could have no children
		if _, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpDelete, Path: sdk.FrontendsRoot, Version: sdk.AnyVersion}); err != nil {
			return err
		}
		return c.create(ctx, sdk.FrontendsRoot, ownACL())
	}
	if !slices.ContainsFunc(node.ACL, func(e sdk.ACL) bool { return e.Identity == sdk.Anyone && e.Perms&^sdk.PermRead != 0 }) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(node.ACL), func(e sdk.ACL) bool { return e.Identity == sdk.Anyone })
	c.changed++
	_, err = c.session.Do(ctx, sdk.Op{Kind: sdk.OpSetACL, Path: sdk.FrontendsRoot, ACL: append(ownACL(), others...), Version: sdk.AnyVersion})
	return err
}

// closeSubtree closes a node before it lists the children, so that no client can add one unseen.
func (c *closer) closeSubtree(ctx context.Context, path string) error {
	children, err := c.closeNode(ctx, path)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, name := range children {
		if err := c.closeSubtree(ctx, sdk.JoinPath(path, name)); err != nil {
			return err
		}
	}
	return nil
}

// closeNode gives a node the adapter's ACL, and returns its children. It deletes an ephemeral node that is a lock or stands
// in the place of a parent, because a client may hold it. An adapter that loses its lock so takes it again. closeNode also
// deletes a record that lacks the adapter's ACL, because a client has written that record.
func (c *closer) closeNode(ctx context.Context, path string) (children []string, err error) {
	node, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(node.ACL, func(e sdk.ACL) bool { return e.Identity == identity }) {
		if isRecord(path) {
			c.changed++
			return nil, c.session.deleteSubtree(ctx, path)
		}
		op := sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: ownACL(), Version: sdk.AnyVersion}
		const lockDepth = 2 // ownRoot/HASH/LOCK
		if node.Stat.EphemeralOwner != 0 && strings.Count(path[len(ownRoot):], "/") <= lockDepth {
			op = sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
		}
		if _, err := c.session.Do(ctx, op); err != nil {
			return nil, err
		}
		c.changed++
	}
	list, err := c.session.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: path})
	return list.Children, err
}

// deleteSubtree deletes a node and all below it. Another adapter may be doing the same.
func (s *Session) deleteSubtree(ctx context.Context, path string) error {
	list, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: path})
	for i := 0; err == nil && i < len(list.Children); i++ {
		err = s.deleteSubtree(ctx, sdk.JoinPath(path, list.Children[i]))
	}
	if err == nil {
		_, err = s.Do(ctx, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	}
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	return err
}
