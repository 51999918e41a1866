package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/historypolicy"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	core "github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// historyCommand returns the command that prints the history of a node, with the subcommands for history policies.
func historyCommand(env *cli.Env) *cobra.Command {
	var recursive bool
	var limit int
	var before int64
	cmd := &cobra.Command{
		Use:   "history PATH",
		Short: "Print who changed a node or a subtree, when, and how",
		Long: "Print who changed a node, when, from which address, and how, the oldest change first. Grove keeps changes only for\n" +
			"nodes below a path for which 'grove history on' was called.\n\n" +
			"With --recursive, print the last transactions of the subtree, as far as the member's change log reaches back. The list\n" +
			"leaves out ephemeral nodes, and has the writers only of the changes that the history keeps.\n\n" +
			"These commands use the history:\n" +
			"  grove get --version N PATH           print the data of version N\n" +
			"  grove diff PATH N M                  compare two versions\n" +
			"  grove rollback PATH --to N           restore the data of version N\n" +
			"  grove diff PATH --transaction ZXID   print the changes of a transaction\n" +
			"  grove rollback PATH --revert ZXID    undo a transaction",
		Args: cli.RangeArgs(1, 1),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			switch given := cmd.Flags().Changed; {
			case !recursive && (given("limit") || given("before")):
				return errors.New("history: --limit and --before need --recursive")
			case limit < 1 || limit > rollback.MaxListed:
				return fmt.Errorf("history: --limit is from 1 to %d; --before lists earlier transactions", rollback.MaxListed)
			case given("before") && before <= 1:
				return errors.New("history: --before takes a ZXID from the list")
			}
			return nil
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if recursive {
				listed, err := rollback.Transactions(ctx, c, args[0], max(before-1, 0), limit)
				if err != nil {
					return fmt.Errorf("history %s: %w", args[0], err)
				}
				return printTransactions(env.Out, listed)
			}
			reader := &refusalCounter{Client: c}
			changes, err := history.Changes(ctx, reader, args[0])
			if err != nil {
				return err
			}
			if reader.refused > 0 {
				fmt.Fprintf(env.Out.Stderr, "warning: changes that this login may not read are left out: %d\n", reader.refused)
			}
			if env.Out.JSON {
				return env.Out.PrintJSON(changesJSON(changes))
			}
			return printChanges(env.Out.Stdout, changes)
		}),
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "list the transactions of the node and all nodes below it")
	cmd.Flags().IntVar(&limit, "limit", 20, "with --recursive: list the last `N` transactions")
	cmd.Flags().Int64Var(&before, "before", 0, "with --recursive: list only transactions before this `ZXID`")
	cmd.AddCommand(historyOnCommand(env), historyOffCommand(env), historyListCommand(env))
	return cmd
}

// refusalCounter counts the operations that the server refuses for lack of permission.
type refusalCounter struct {
	*client.Client
	refused int
}

// Do implements history.Client.
func (r *refusalCounter) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	result, err := r.Client.Do(ctx, op)
	if errors.Is(err, sdk.CodeNoAuth) {
		r.refused++
	}
	return result, err
}

func historyOnCommand(env *cli.Env) *cobra.Command {
	p := core.NewPolicy(20)
	var age string
	cmd := &cobra.Command{
		Use:   "on PATH",
		Short: "Record the changes of a subtree",
		Long: "Create or replace the policy that keeps the changes of a node and of everything below it. The\n" +
			"history has the changes that follow, and the data that a node has before the first of them.\n\n" +
			"With a login, only that user and administrators can change the policy. Without one, every client can, and the\n" +
			"command prints a warning.",
		Args: cli.RangeArgs(1, 1),
		PreRunE: func(*cobra.Command, []string) (err error) {
			if age != "" {
				p.Age, err = historypolicy.ParseAge(age)
			}
			if err == nil {
				err = p.Check()
			}
			return err
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if err := historypolicy.On(ctx, c, args[0], p); err != nil {
				return err
			}
			return cli.WarnIfOpen(ctx, env.Out, c, core.PolicyPath(args[0]), core.PoliciesRoot)
		}),
	}
	flags := cmd.Flags()
	flags.IntVar(&p.Keep, "keep", p.Keep, "changes to keep of each node; 0: none, as an exception from the policy of a path above")
	flags.StringVar(&age, "age", "", "`TIME` to keep a change, such as 30d or 12h (default: no limit)")
	flags.IntVar(&p.Entries, "entries", p.Entries, "changes to keep of all nodes together")
	flags.Int64Var(&p.Bytes, "bytes", p.Bytes, "bytes to keep of all changes together")
	return cmd
}

func historyOffCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "off PATH",
		Short: "Delete the history of a subtree, and stop recording its changes",
		Args:  cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			return historypolicy.Off(ctx, c, args[0])
		}),
	}
}

func historyListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Print all policies: which paths have a history, and its limits",
		Args:  cli.RangeArgs(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			policies, err := historypolicy.List(ctx, c)
			if err != nil {
				return err
			}
			if len(policies) > 0 { // so the server is Grove
				visible, _ := access.Do(ctx, c, access.Request{Do: access.ListSpaces}) // a client without an account sees none
				historypolicy.AddQuotas(policies, visible.Spaces)
			}
			if env.Out.JSON {
				return env.Out.PrintJSON(append([]historypolicy.Policy{}, policies...))
			}
			return historypolicy.PrintPolicies(env.Out.Stdout, policies)
		}),
	}
}

// RewriteNegativeVersions puts a blank before each negative number in the arguments of diff, so that it is no flag.
func RewriteNegativeVersions(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.Name() != "diff" || cmd.Parent() != root {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		number, err := strconv.ParseInt(arg, 10, 64)
		if err == nil && number < 0 {
			args[i] = " " + arg
		}
	}
	return args
}

// parseVersion parses the number of a version of a node's data. It is negative after 2^31 writes, but never -1.
func parseVersion(text string) (int32, error) {
	text = strings.TrimPrefix(text, " ")
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n == int64(sdk.AnyVersion) {
		return 0, fmt.Errorf("%q is not a version: give a number such as 3", text)
	}
	return int32(n), nil
}

// printOldVersion prints the data that a node had in an earlier version. In JSON, the Stat has only what the history
// records: when the data was written, and its length.
func printOldVersion(ctx context.Context, out *cli.Output, c *client.Client, path string, version int32, number int, raw bool) error {
	old, err := history.VersionAt(ctx, c, path, version, number)
	if err != nil {
		return adviseNumber(err)
	}
	stat := sdk.Stat{Mzxid: old.Zxid, Mtime: old.Time, Version: old.Version, DataLength: int32(len(old.Data))}
	return printData(out, nodeJSON{Path: path, Data: old.Data, Stat: stat}, raw)
}

// adviseNumber adds the flag that tells two changes with one version apart.
func adviseNumber(err error) error {
	if _, ambiguous := errors.AsType[*history.AmbiguousVersionError](err); ambiguous {
		return fmt.Errorf("%w with --number; 'grove history' lists them", err)
	}
	return err
}
