package nodes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// aclHelp explains the syntax of an ACL, which is that of zkCli.sh.
const aclHelp = "An ACL is SCHEME:ID:PERMISSIONS, or several with commas between them. PERMISSIONS are letters: c create, d delete, r read,\n" +
	"w write, a change the ACL. Examples: world:anyone:r, x509:CN=alice:cdrwa, and auth::cdrwa for those who you are logged in as."

func getACLCommand(env *cli.Env) *cobra.Command {
	var withStat bool
	cmd := &cobra.Command{
		Use:     "getacl PATH",
		Aliases: []string{"getAcl"},
		Short:   "Print the ACL of a node",
		Long: "Print the ACL of a node, with one entry in each line. In a space a client needs a role too, so the ACL may list more\n" +
			"than the client can do. 'grove can' tells what both allow together.\n\n" + aclHelp,
		Args: cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			acl, stat, err := c.GetACL(ctx, args[0])
			if err != nil {
				return err
			}
			if env.Out.JSON {
				return env.Out.PrintJSON(struct {
					Path string   `json:"path"`
					ACL  []string `json:"acl"`
					Stat statJSON `json:"stat"`
				}{args[0], acltext.Format(acl), statJSON(stat)})
			}
			if err := env.Out.Printf("%s\n", strings.Join(acltext.Format(acl), "\n")); err != nil || !withStat {
				return err
			}
			return printStat(env.Out.Stdout, stat)
		}),
	}
	statFlag(cmd, &withStat)
	return cmd
}

func setACLCommand(env *cli.Env) *cobra.Command {
	var withStat, recursive, closesRoot, dryRun bool
	var version int32
	var acl []sdk.ACL
	cmd := &cobra.Command{
		Use:     "setacl PATH ACL | --close-root",
		Aliases: []string{"setAcl"},
		Short:   "Replace the ACL of a node, or close a root that every user can read",
		Long: "Replace the ACL of a node. With --recursive, also replace the ACLs of the nodes below it. The command then\n" +
			"continues after a node that it may not change, names each such node, and exits with status 1.\n\n" + aclHelp +
			"\n\n" + closeRootHelp,
		Args: func(cmd *cobra.Command, args []string) error {
			if closesRoot {
				return cli.RangeArgs(0, 0)(cmd, args)
			}
			if len(args) > 2 && strings.Contains(args[2], ":") {
				return fmt.Errorf("usage: %s; join the entries of the ACL with commas, and without spaces", cmd.UseLine())
			}
			return cli.RangeArgs(2, 2)(cmd, args)
		},
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if closesRoot {
				return nil
			}
			if dryRun {
				return errors.New("setacl: --dry-run needs --close-root")
			}
			if recursive && version != sdk.AnyVersion {
				return errors.New("setacl: --recursive and --version cannot be used together")
			}
			acl, err = acltext.ParseNew(args[1])
			return err
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if closesRoot {
				return closeRoot(ctx, env.Out, c, dryRun)
			}
			if recursive {
				working, err := workingACL(ctx, env.Conn, c, acl, sdk.PermRead|sdk.PermAdmin)
				if err != nil {
					return err
				}
				return aclChange{client: c, acl: acl, working: working, notes: env.Out.Stderr}.run(ctx, args[0])
			}
			stat, err := c.SetACL(ctx, args[0], acl, version)
			if err != nil {
				return err
			}
			return printChanged(env.Out, args[0], stat, withStat)
		}),
	}
	statFlag(cmd, &withStat)
	cmd.Flags().Int32VarP(&version, "version", "v", sdk.AnyVersion, "do it only if the ACL of the node has this version (aclVersion); -1: any version")
	cmd.Flags().BoolVarP(&recursive, "recursive", "R", false, "change all nodes below it too, not in one transaction; you keep your access until all have the ACL")
	cmd.Flags().BoolVar(&closesRoot, "close-root", false, "make / private, and the nodes that have inherited its ACL")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "with --close-root: print the changes and the accounts that would lose access, and change nothing")
	for _, other := range []string{"recursive", "version", "stat"} {
		cmd.MarkFlagsMutuallyExclusive("close-root", other)
	}
	return cmd
}
