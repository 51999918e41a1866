package nodes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/history"
	core "github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// recreate creates a deleted node, and its missing parents, with the data of an earlier version. The history does not keep
// the ACL, but it keeps which clients could read the node. If every client could, the new node is open, like one of 'grove
// create'. Otherwise the same clients can read it, and the user that restores it can do everything.
func recreate(ctx context.Context, env *cli.Env, k *client.Client, path string, to int32) (sdk.Stat, error) {
	old, err := history.Version(ctx, k, path, to)
	if err != nil {
		return sdk.Stat{}, err
	}
	acl, _, err := k.GetACL(ctx, core.EntriesPath(path))
	if err != nil {
		return sdk.Stat{}, err
	}
	if slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Identity == sdk.Anyone && entry.Perms&sdk.PermRead != 0 }) {
		acl = sdk.OpenACL()
	} else {
		readers, other := sdk.WithoutHidden(acl, loginName(env.Conn))
		if other != "" {
			return sdk.Stat{}, fmt.Errorf("%s: the user digest:%s could read this node, and only a user of auth.super can give it back: "+
				"restore it with the --auth of one, or use 'grove get --version' and 'grove create'", path, other)
		}
		acl = append([]sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}, readers...)
	}
	if _, err := createParents(ctx, k, path, old.Data, sdk.ModePersistent, acl); err != nil {
		return sdk.Stat{}, err
	}
	stat, _, err := k.Exists(ctx, path)
	if err == nil {
		err = cli.WarnIfOpen(ctx, env.Out, k, path)
	}
	return stat, err
}

// loginName is the name that the user gives with --auth; "" without one.
func loginName(conn *cli.Connection) string {
	config, err := conn.ClientConfig()
	if err != nil {
		return ""
	}
	for _, credential := range config.Auth {
		if credential.Scheme == sdk.SchemeDigest {
			name, _, _ := strings.Cut(string(credential.Secret), ":")
			return name
		}
	}
	return ""
}
