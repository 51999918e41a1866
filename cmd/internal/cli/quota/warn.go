package quota

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// settingPath is the node that turns off all hard limits while it has the data "soft".
const settingPath = sdk.GroveRoot + "/settings/quota"

// warn prints a warning for each reason why the quota of a path may not hold.
func warn(ctx context.Context, out *cli.Output, c *client.Client, path string) error {
	if _, exists, err := c.Exists(ctx, path); err == nil && !exists {
		fmt.Fprintf(out.Stderr, "warning: %s does not exist yet\n", path)
	}
	limits := root + path + "/" + limitsName
	if stat, _, err := c.Exists(ctx, limits); err == nil && stat.EphemeralOwner != 0 {
		fmt.Fprintf(out.Stderr, "warning: the quota of %s ends with a client's session; delete it and set it again\n", path)
	}
	for _, perm := range []sdk.Perm{sdk.PermWrite, sdk.PermAdmin} {
		who, err := whoMay(ctx, c, limits, perm)
		if err != nil && !errors.Is(err, sdk.CodeNoAuth) {
			return err
		} else if who != "" {
			fmt.Fprintf(out.Stderr, "warning: %s can change the quota of %s; 'grove manual cli' says how to protect it\n", who, path)
			break
		}
	}
	return warnIfSoft(ctx, out, c)
}

// whoMay describes the clients that have a permission on the node of a quota, or returns "" if only superusers have it. As
// in the server, the nearest ACL that does not give the permission to everybody decides.
func whoMay(ctx context.Context, c *client.Client, node string, perm sdk.Perm) (string, error) {
	for ; node != ""; node, _ = sdk.SplitPath(node) {
		acl, _, err := c.GetACL(ctx, node)
		if err != nil {
			return "", err
		}
		acl = slices.DeleteFunc(acl, func(entry sdk.ACL) bool { return entry.Perms&perm == 0 })
		if len(acl) == 0 {
			return "", nil
		}
		if !slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Identity == sdk.Anyone }) {
			return "clients in the ACL of " + node, nil
		}
	}
	return "every client", nil
}

// warnIfSoft prints a warning if the servers do not enforce hard limits, or if the client may not find that out.
func warnIfSoft(ctx context.Context, out *cli.Output, c *client.Client) error {
	switch data, _, err := c.Get(ctx, settingPath); {
	case errors.Is(err, sdk.CodeNoAuth):
		fmt.Fprintf(out.Stderr, "warning: you may not read %s, which says whether hard limits are enforced\n", settingPath)
	case err != nil && !errors.Is(err, sdk.CodeNoNode):
		return err
	case string(data) == "soft":
		fmt.Fprintf(out.Stderr, "warning: hard limits are not enforced, because %s is soft\n", settingPath)
	}
	return nil
}
