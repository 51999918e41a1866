package accounts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// exitNo is the exit status of 'grove can' for the answer no.
const exitNo = 3

// onNodes lists the operations that take a path.
var onNodes = []string{"read", "write", "create", "delete", "admin"}

func canCommand(env *cli.Env) *cobra.Command {
	var prefix bool
	cmd := &cobra.Command{
		Use: "can USER OPERATION [PATH]", Short: "Check whether a user has a permission, and name the role or ACL that decides", Args: names(2, 3),
		Long: "Say whether a user may do something, and which role or ACL decides. Validators and quotas may still refuse a write.\n\n" +
			"USER is an account, or an identity such as world:anyone or x509:CN=alice. OPERATION is read, write, create, delete or\n" +
			"admin with a PATH, or backup, members, rules or sessions without. Users can ask about themselves, owners about their\n" +
			"spaces, and administrators about everything. " + keysHelp + "\n\n" +
			"The exit status is 0 for yes and 3 for no; 1 and 2 are errors.",
		Example: "  grove can alice write /team/app/config\n  grove can world:anyone read /team\n  grove can nightly backup\n" +
			"  grove can traefik read --prefix etcd:traefik",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
			switch len(args) {
			case 1:
				return slices.Concat(onNodes, formatGrants(nil, access.AllRights())), cobra.ShellCompDirectiveNoFileComp
			case 2:
				return env.CompletePath(cmd, nil, typed)
			}
			return complete(env, access.ListAccounts, "")(cmd, args, typed)
		},
		PreRunE: func(_ *cobra.Command, args []string) error { return checkQuestion(args[1], optional(args[2:])) },
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			path, err := pathOf(ctx, env, optional(args[2:]))
			if err != nil {
				return err
			}
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.Can, Name: args[0], Operation: args[1], Path: path, Prefix: prefix})
			switch {
			case err != nil:
				return err
			case reply.Decision.Allowed:
				return env.Out.Print("yes: "+reply.Decision.Because, reply.Decision)
			}
			if err := env.Out.Print("no: "+reply.Decision.Because, reply.Decision); err != nil {
				return err
			}
			return &cli.ExitError{Err: cli.ErrPrinted, Status: exitNo}
		}),
	}
	cmd.Flags().BoolVar(&prefix, "prefix", false, "with read and etcd:KEY: ask about a get or a watch of all keys that begin with KEY")
	return cmd
}

func checkQuestion(operation, path string) error {
	rights := formatGrants(nil, access.AllRights())
	switch isRight := slices.Contains(rights, operation); {
	case isRight && path != "":
		return fmt.Errorf("the right %s takes no path", operation)
	case isRight:
		return nil
	case !slices.Contains(onNodes, operation):
		return fmt.Errorf("%.40q is no operation: use one of %s", operation, strings.Join(slices.Concat(onNodes, rights), ", "))
	case path == "":
		return fmt.Errorf("%s needs a path", operation)
	}
	return checkPath(path)
}
