package accounts

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func spaceCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "space", Short: "Manage spaces: team subtrees with owners, quotas and a share of the write throughput",
		Long: "Give teams subtrees with owners, quotas and shares of the writes. In a space, a role and the node's ACL must both allow\n" +
			"a request. The role SPACE.owner may do everything there, and manages the roles named SPACE.NAME.",
	}, addSpaceCommand(env), setSpaceCommand(env), removeSpaceCommand(env), listSpacesCommand(env), showSpaceCommand(env))
}

// addSettings defines the flags that set the quota and the weight of a space.
func addSettings(cmd *cobra.Command, request *access.Request) {
	quota := func(into **int64, read func(any) (int64, error)) func(string) error {
		return func(text string) (err error) {
			if *into = new(int64); text != "none" {
				**into, err = read(text)
			}
			return err
		}
	}
	count := func(text any) (int64, error) {
		n, err := parse.Count(text)
		return int64(n), err
	}
	cmd.Flags().Func("max-nodes", "`NUMBER` of nodes that it can have, or none", quota(&request.MaxNodes, count))
	cmd.Flags().Func("max-bytes", "`SIZE` of its data, names and ACLs, or none", quota(&request.MaxBytes, parse.Size))
	cmd.Flags().Func("weight", "its share of the writes of a busy cluster, a `NUMBER` relative to other spaces; at first 1, the lowest", func(text string) error {
		n, err := parse.UpTo(access.MaxWeight)(text)
		request.Weight = new(int64(n))
		return err
	})
}

func addSpaceCommand(env *cli.Env) *cobra.Command {
	request := access.Request{Do: access.AddSpace}
	var owners []string
	cmd := &cobra.Command{
		Use: "add NAME PATH", Short: "Make a subtree a space", Args: names(2, 2), ValidArgsFunction: cobra.NoFileCompletions,
		Long: "Make a subtree a space, and create its node if that is missing. From then on, clients need a role there. The command\n" +
			"warns of existing nodes whose ACLs would refuse what roles allow. " + keysHelp,
		Example: "  grove space add team /team --owner alice --max-nodes 50000 --max-bytes 100MiB\n" +
			"  grove space add traefik etcd:traefik --owner traefik",
		PreRunE: func(_ *cobra.Command, args []string) error {
			return checkPath(args[1])
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			path, err := subtreeOf(ctx, env, args[1])
			if err != nil {
				return err
			}
			request.Name, request.Path = args[0], path
			return addSpace(ctx, env.Out, c, request, owners)
		}),
	}
	cmd.Flags().StringSliceVar(&owners, "owner", nil, "give the account of this `USER` the role NAME.owner; can be repeated")
	addSettings(cmd, &request)
	completeFlag(env, cmd, "owner", access.ListAccounts)
	return cmd
}

// addSpace adds a space and its owners. It looks for the owners first, so that a misspelled one leaves no space behind.
func addSpace(ctx context.Context, out *cli.Output, c *client.Client, request access.Request, owners []string) error {
	for i, owner := range owners {
		account, err := findAccount(ctx, c, owner)
		if owners[i] = account.Name; err != nil {
			return fmt.Errorf("--owner: %w", err)
		}
	}
	reply, err := access.Do(ctx, c, request)
	if err != nil {
		return err
	}
	for warning := range strings.SplitSeq(reply.Warning, "; ") {
		if warning != "" && !strings.HasPrefix(warning, "the ACL of ") { // warnOfNodes says more about ACLs
			fmt.Fprintln(out.Stderr, "warning:", warning)
		}
	}
	role := access.OwnerRole(request.Name)
	for _, owner := range owners {
		if _, err := send(ctx, out, c, access.Request{Do: access.ChangeAccount, Name: owner, Roles: []string{role}}); err != nil {
			return fmt.Errorf("the space exists now, but 'grove user grant %s %s' has failed: %w", owner, role, err)
		}
	}
	warnOfNodes(ctx, out, c, reply.Spaces[0], !strings.Contains(reply.Warning, "the ACL of "))
	warnIfOver(out, reply.Spaces[0])
	if out.JSON {
		return out.PrintJSON(reply.Spaces[0])
	}
	return nil
}

func setSpaceCommand(env *cli.Env) *cobra.Command {
	request := access.Request{Do: access.ChangeSpace}
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the quota or the weight of a space", Args: names(1, 1),
		Example: "  grove space set team --max-bytes 1GiB --max-nodes none", ValidArgsFunction: complete(env, access.ListSpaces, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			request.Name = args[0]
			reply, err := send(ctx, env.Out, c, request)
			if err != nil {
				return err
			}
			warnIfOver(env.Out, reply.Spaces[0])
			return env.Out.PrintList(nil, reply.Spaces[0])
		}),
	}
	addSettings(cmd, &request)
	cmd.MarkFlagsOneRequired("max-nodes", "max-bytes", "weight")
	return cmd
}

// warnIfOver prints a warning if a space has more than its quota.
func warnIfOver(out *cli.Output, s access.Space) {
	if s.MaxNodes > 0 && s.Nodes > s.MaxNodes || s.MaxBytes > 0 && s.Bytes > s.MaxBytes {
		fmt.Fprintf(out.Stderr, "warning: %s is over its quota, and cannot grow: nodes %s, bytes %s\n",
			s.Name, cli.FormatUse(s.Nodes, s.MaxNodes), cli.FormatUse(s.Bytes, s.MaxBytes))
	}
}

func removeSpaceCommand(env *cli.Env) *cobra.Command {
	request := access.Request{Do: access.RemoveSpace}
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove an empty space with its roles and service accounts", Args: names(1, 1),
		ValidArgsFunction: complete(env, access.ListSpaces, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			request.Name = args[0]
			return change(ctx, env.Out, c, request)
		}),
	}
	cmd.Flags().BoolVar(&request.Force, "force", false, "also remove a space that has nodes or data, which only their ACLs protect afterwards")
	return cmd
}

func listSpacesCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the spaces that you may see, with their usage and their write throughput", Args: names(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListSpaces})
			if err != nil {
				return err
			}
			return printTable(env.Out, reply.Spaces, "NAME\tPATH\tNODES\tBYTES\tWEIGHT\tWRITES/S", func(s access.Space) []any {
				nodes, bytes := useOf(s)
				return []any{s.Name, s.Path, nodes, bytes, s.Weight, fmt.Sprintf("%.0f", s.WriteRate)}
			})
		}),
	}
}

func showSpaceCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Print a space, and the owners that you may see", Args: names(1, 1),
		ValidArgsFunction: complete(env, access.ListSpaces, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListSpaces, Name: args[0]})
			if err != nil {
				return err
			}
			s := reply.Spaces[0]
			owners, err := usersWith(ctx, c, access.OwnerRole(s.Name))
			if err != nil {
				return err
			}
			nodes, bytes := useOf(s)
			return env.Out.PrintList([]string{
				"name: " + s.Name, "path: " + s.Path,
				"nodes: " + nodes, "bytes: " + bytes,
				fmt.Sprint("weight: ", s.Weight), "owners: " + cell(owners),
			}, struct {
				access.Space
				Owners []string `json:"owners,omitempty"`
			}{s, owners})
		}),
	}
}

// useOf returns the nodes and the bytes of a space with their limits.
func useOf(s access.Space) (nodes, bytes string) {
	if s.HidesUse {
		return "hidden", "hidden"
	}
	return cli.FormatUse(s.Nodes, s.MaxNodes), cli.FormatUse(s.Bytes, s.MaxBytes)
}
