// Package etcd has the command that moves the keys of an etcd to Grove.
package etcd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the command etcd with its subcommands.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{cli.Parent(&cobra.Command{Use: "etcd", Short: "Move the keys of an etcd to Grove"}, copyCommand(env))}
}

func copyCommand(env *cli.Env) *cobra.Command {
	var from, to endpoint
	var once, keysOnly bool
	cmd := &cobra.Command{
		Use:   "copy ETCD GROVE",
		Short: "Copy the keys, leases and users of a running etcd, and follow it until Ctrl-C",
		Long: "Copy the keys and leases of a running etcd to Grove's port for etcd's clients, with their revisions, and follow etcd\n" +
			"until Ctrl-C. The status is 0 only if both had the same keys at the end. Grove must have no keys, or those of an\n" +
			"earlier run.\n\n" +
			"Grove also gets etcd's users and roles in place of its own for the keys, and in the end asks for logins if etcd does.\n" +
			"That needs etcd's role root, and room in TMPDIR for a snapshot of etcd, which has the hashes of the passwords.",
		Example: "  grove etcd copy http://etcd1:2379 http://grove1:2379",
		Args:    cli.RangeArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			from.url, to.url = args[0], args[1]
			stop := cmd.Context().Done()
			if once {
				stop = nil
			}
			return cli.Fail(run(cmd.Context(), env, cmd, from, to, stop, keysOnly))
		},
	}
	from.addFlags(cmd.Flags(), "from", "etcd")
	to.addFlags(cmd.Flags(), "to", "Grove")
	cmd.Flags().BoolVar(&once, "once", false, "end when the copy has caught up")
	cmd.Flags().BoolVar(&keysOnly, "keys-only", false, "copy no users and roles")
	return cmd
}

func run(ctx context.Context, env *cli.Env, cmd *cobra.Command, from, to endpoint, stop <-chan struct{}, keysOnly bool) error {
	source, err := from.dial()
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := to.dial()
	if err != nil {
		return err
	}
	defer target.Close()
	if env.Conn.Retries() || cmd.Flags().Changed("timeout") {
		if err := from.await(ctx, env.Conn, source); err != nil {
			return err
		}
		if err := to.await(ctx, env.Conn, target); err != nil {
			return err
		}
	}
	copyAll := etcd.CopyWithUsers
	if keysOnly {
		copyAll = etcd.Copy
	}
	if stop != nil { // Ctrl-C only begins the end
		ctx = context.WithoutCancel(ctx)
	}
	copied, err := copyAll(ctx, source, target, stop, func(step string) { cmd.PrintErrln(step) })
	if err != nil {
		return err
	}
	text := fmt.Sprintf("etcd and Grove have the same %d keys and %d leases at revision %d", copied.Keys, copied.Leases, copied.Revision)
	if copied.Users+copied.Roles > 0 {
		text += fmt.Sprintf(", and the same %d users and %d roles", copied.Users, copied.Roles)
	}
	if copied.Logins {
		text += "; clients must log in"
	}
	return env.Out.Print(text, copied)
}
