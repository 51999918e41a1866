package data

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/migration"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// restoreKeeper creates a data folder from the tree of a running ClickHouse Keeper.
func restoreKeeper(ctx context.Context, env *cli.Env, servers, dir, node string, members []cluster.Member, flags *keyFlags) error {
	out := env.Out
	keys, err := flags.load(ctx, out)
	if err != nil {
		return err
	}
	if err := offline.Vacant(dir); err != nil {
		return err
	}
	session, err := dialKeeper(ctx, env, servers)
	if err != nil {
		return fmt.Errorf("copy from Keeper: %w", err)
	}
	defer func() { _ = session.Close() }()
	state, copied, err := migration.ReadKeeper(ctx, session)
	if err != nil {
		return fmt.Errorf("copy from Keeper: %w", err)
	}
	if err := migration.Create(state, dir, node, members, keys.FolderCipher()); err != nil {
		return err
	}
	if paths := copied.Ephemerals; len(paths) > 0 {
		fmt.Fprintf(out.Stderr, "ephemeral nodes are left out: %d, such as %s; their clients may still run, and what they write from now on is lost\n",
			len(paths), paths[0])
	}
	if paths := copied.Gaps; len(paths) > 0 {
		fmt.Fprintf(out.Stderr, "sequential children may skip numbers below nodes in which this login cannot create children: %d, such as %s\n",
			len(paths), paths[0])
	}
	for _, l := range copied.Left {
		fmt.Fprintln(out.Stderr, describeLeft(l, ", such as "+l.Paths[0]))
	}
	return out.Print(fmt.Sprintf("%s has %s of Keeper", dir, plural(int64(copied.Nodes), "node")), copied)
}

// dialKeeper opens a session at Keeper, which knows only logins by digest.
func dialKeeper(ctx context.Context, env *cli.Env, servers string) (*client.Client, error) {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return nil, err
	}
	servers = env.Conn.WithPorts(servers, "9181", "9281")
	config.Servers, config.RequestLimit, config.OnWarning = strings.Split(servers, ","), wire.HighestFrameLimit, nil
	config.Auth = slices.DeleteFunc(config.Auth, func(c client.Credential) bool { return c.Scheme != "digest" })
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	return env.Conn.Dial(ctx, config)
}
