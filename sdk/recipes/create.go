package recipes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// aclFor returns the chosen ACL of a new node, or the one that it inherits if that is nil. Those who may create and read
// below the parent take part in the recipe, so they also get the permissions to write and delete.
func aclFor(ctx context.Context, c *client.Client, path string, mode sdk.CreateMode, chosen []sdk.ACL) ([]sdk.ACL, error) {
	if chosen != nil {
		return chosen, nil
	}
	acl, err := sdk.InheritedACL(ctx, c, path)
	if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); ok && mode.Ephemeral() {
		return substitute(hidden.Shown, sdk.PermRead), nil // others must watch it; only its parent lets them find or delete it
	}
	for i := range acl {
		if acl[i].Perms&sdk.PermCreate != 0 && acl[i].Perms&sdk.PermRead != 0 {
			acl[i].Perms |= sdk.PermWrite | sdk.PermDelete
		}
	}
	return acl, err
}

// substitute returns an ACL in which every client gets some permissions in place of the users that the server hides.
func substitute(shown []sdk.ACL, perms sdk.Perm) []sdk.ACL {
	visible, _ := sdk.WithoutHidden(shown)
	return append(visible, sdk.ACL{Perms: perms, Identity: sdk.Anyone})
}

// create creates a node, with the ACL of [aclFor]. It returns the path of the node.
func create(ctx context.Context, c *client.Client, path string, data []byte, mode sdk.CreateMode, chosen []sdk.ACL) (string, error) {
	acl, err := aclFor(ctx, c, path, mode, chosen)
	if isHidden(err) {
		var result sdk.Result
		if result, err = createByPut(ctx, c, path, data, mode); !isHidden(err) {
			return result.Path, err
		}
		acl, err = openInstead(err), nil
	}
	if err != nil {
		return "", err
	}
	return c.Create(ctx, path, data, mode, acl)
}

func isHidden(err error) bool {
	_, hidden := errors.AsType[*sdk.HiddenACLError](err)
	return hidden
}

// openInstead warns, and returns the ACL of a node whose server neither shows nor copies that of the parent. Any other ACL
// would lock the other users out of the recipe.
func openInstead(err error) []sdk.ACL {
	hidden, _ := errors.AsType[*sdk.HiddenACLError](err)
	slog.Warn("a new node is open to all clients, because the server hides the ACL of its parent; the admin permission shows it",
		"parent", hidden.Parent)
	return substitute(hidden.Shown, sdk.PermAll&^sdk.PermAdmin)
}

// createByPut lets the server copy the ACL of the parent. A put creates a container only as the parent of another node, so
// the transaction creates and deletes a child.
func createByPut(ctx context.Context, c *client.Client, path string, data []byte, mode sdk.CreateMode) (sdk.Result, error) {
	if mode == sdk.ModeContainer {
		if _, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path}); errors.Is(err, sdk.CodeNoNode) { // ZooKeeper has neither
			child := sdk.JoinPath(path, ".grove-container")
			_, err := c.Multi(ctx, sdk.Op{Kind: sdk.OpPut, Path: child, Parents: mode}, sdk.Op{Kind: sdk.OpDelete, Path: child, Version: sdk.AnyVersion})
			if err == nil || errors.Is(err, client.ErrUnknownOutcome) {
				return sdk.Result{Path: path}, err
			}
		}
		mode = sdk.ModePersistent // the client may not delete, or the server has no put
	}
	return sdk.DoInheriting(ctx, c, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, Mode: mode})
}

// multi is c.Multi, and gives each create without an ACL that of its parent.
func multi(ctx context.Context, c *client.Client, ops ...sdk.Op) error {
	result, err := sdk.DoInheriting(ctx, c, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	if isHidden(err) {
		open := openInstead(err)
		ops = slices.Clone(ops)
		for i := range ops {
			if ops[i].Kind == sdk.OpCreate && ops[i].ACL == nil {
				ops[i].ACL = open
			}
		}
		_, err = c.Multi(ctx, ops...)
		return err
	}
	if result.Refusal != nil {
		return result.Refusal
	}
	for i, r := range result.Multi {
		if r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency {
			return fmt.Errorf("%v %s: %w", ops[i].Kind, ops[i].Path, r.Code)
		}
	}
	return err
}

// withParents calls try, which creates path, and creates the parents in a mode when they are missing. Locks use containers,
// as Curator does: the server removes one some time after its last child.
func withParents(ctx context.Context, c *client.Client, path string, mode sdk.CreateMode, try func() error) error {
	for {
		if err := try(); !errors.Is(err, sdk.CodeNoNode) || strings.LastIndexByte(path, '/') <= 0 {
			return err
		}
		missing, err := sdk.MissingParents(ctx, c, path)
		if err != nil {
			return err
		}
		for _, parent := range missing {
			_, err := create(ctx, c, parent, nil, mode, nil)
			if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil {
				break // the next try tells whether the parent is there
			}
			if err != nil && !errors.Is(err, sdk.CodeNodeExists) {
				return err
			}
		}
	}
}

// createWithParents creates a node and its missing parents, which are persistent.
func createWithParents(ctx context.Context, c *client.Client, path string, data []byte, mode sdk.CreateMode, chosen []sdk.ACL) (node string, err error) {
	err = withParents(ctx, c, path, sdk.ModePersistent, func() (err error) {
		node, err = create(ctx, c, path, data, mode, chosen)
		return err
	})
	return node, err
}

// createEphemeral creates an ephemeral node, with the ACL of [aclFor].
func createEphemeral(ctx context.Context, c *client.Client, path string, data []byte, chosen []sdk.ACL) (stat sdk.Stat, err error) {
	acl, err := aclFor(ctx, c, path, sdk.ModeEphemeral, chosen)
	if err == nil {
		_, stat, err = c.CreateStat(ctx, path, data, sdk.ModeEphemeral, acl)
	}
	return stat, err
}
