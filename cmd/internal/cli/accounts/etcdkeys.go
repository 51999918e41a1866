package accounts

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// keyMark begins a PATH that is written as an etcd key.
const keyMark = "etcd:"

// keysHelp explains keyMark.
const keysHelp = "For the node of an etcd key, write etcd:KEY as the PATH."

// checkPath returns an error unless a text is a path, or etcd:KEY.
func checkPath(text string) error {
	key, isKey := strings.CutPrefix(text, keyMark)
	if !isKey {
		return sdk.ValidatePath(text)
	}
	if key == "" {
		return errors.New("etcd: needs a key, as in etcd:traefik or etcd:/shop")
	}
	return nil
}

// pathOf returns the path for a text that has passed checkPath. It asks the server for the root of the keys.
func pathOf(ctx context.Context, env *cli.Env, text string) (string, error) {
	key, isKey := strings.CutPrefix(text, keyMark)
	if !isKey {
		return text, nil
	}
	report, server, err := env.Conn.ClusterReport(ctx)
	if err != nil {
		return "", err
	}
	if report.Directory == nil || report.Directory.EtcdRoot == "" {
		return "", fmt.Errorf("%.200q: the server at %s has no etcd.listen, or is older than this command: write a path", text, server)
	}
	return sdk.KeyRoot(report.Directory.EtcdRoot).Path(key), nil
}

// subtreeOf works like pathOf for the root of a subtree. The prefix etcd:KEY/ selects the subtree of KEY.
func subtreeOf(ctx context.Context, env *cli.Env, text string) (string, error) {
	if !strings.HasPrefix(text, keyMark) {
		return text, nil
	}
	if text == keyMark+"/" {
		return "", errors.New("etcd:/ is no subtree: for all keys, write the path in etcd.root, such as /etcd")
	}
	return pathOf(ctx, env, strings.TrimSuffix(text, "/"))
}

// resolveGrants replaces the keys in some grants with paths.
func resolveGrants(ctx context.Context, env *cli.Env, limit *access.Limit) error {
	var resolved []access.Grant
	for _, grant := range limit.Grants {
		path, err := subtreeOf(ctx, env, grant.Path)
		if err != nil {
			return err
		}
		resolved = withGrant(resolved, access.Grant{Path: path, Perms: grant.Perms})
	}
	limit.Grants = resolved
	return nil
}
