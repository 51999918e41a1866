package nodes

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const multiHelp = `Apply several operations in one transaction, all or none, and print the path of each.

FILE has the JSON that POST /v1/multi takes: {"ops": [...]}. Without FILE, or with -, the command reads standard input.
Each operation has the keys op and path, and may have these:

  create       data or data_base64, acl, mode (sequential, container, ttl or ttl_sequential), ttl in milliseconds
  set          data or data_base64, version
  put          data or data_base64, acl, mode (sequential), lease; it sets the node, or creates it with its parents
  delete       version, or recursive, which makes it a delete_tree
  delete_tree  none
  check        one of version, mzxid, absent, unchanged_since and token

Status 74 means that the answer was lost, and the transaction may have been applied. To make a repeat safe, let the
transaction create a marker: a node that is named after the job. It then succeeds at most once.`

func multiCommand(env *cli.Env) *cobra.Command {
	var multi *http.Multi
	return &cobra.Command{
		Use: "multi [FILE]", Short: "Apply several operations in one transaction", Long: multiHelp, Args: cli.RangeArgs(0, 1),
		Example: `  echo '{"ops": [{"op": "create", "path": "/paid-17"}, {"op": "set", "path": "/total", "data": "5"}]}' | grove multi`,
		PreRunE: func(cmd *cobra.Command, args []string) (err error) { // reading does not count towards --timeout
			name := "-"
			if len(args) > 0 {
				name = args[0]
			} else if !cli.IsRedirected(env.Stdin) {
				return fmt.Errorf("multi needs a FILE, or the transaction on standard input; usage: %s", cmd.UseLine())
			}
			multi, err = readMulti(cmd.Context(), env, name)
			if err != nil {
				return cli.Fail(fmt.Errorf("multi: %w", err))
			}
			env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
			return nil
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			return applyMulti(ctx, env.Out, c, multi)
		}),
	}
}

// readMulti reads a transaction from a file, or from standard input for the name "-".
func readMulti(ctx context.Context, env *cli.Env, name string) (*http.Multi, error) {
	data, err := readInput(ctx, env, name, wire.HighestFrameLimit, "the input is longer than 64 MiB")
	if err != nil {
		return nil, err
	}
	if name == "-" {
		name = "standard input"
	}
	text, err := textfile.Decode(name, data)
	if err != nil {
		return nil, err
	}
	multi, err := http.ParseMulti([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(multi.Op().Ops) == 0 {
		return nil, fmt.Errorf("%s: the list ops is missing or empty", name)
	}
	return multi, nil
}

// applyMulti sends a transaction once, and prints its results.
func applyMulti(ctx context.Context, out *cli.Output, c *client.Client, multi *http.Multi) error {
	op := multi.Op()
	result, err := sdk.DoInheriting(ctx, c, op)
	if err != nil {
		return explainSize(op.Size(), err)
	}
	paths, results, err := multi.Results(&result)
	if err != nil {
		return fmt.Errorf("multi: %w", err)
	}
	err = out.PrintList(paths, map[string]any{"results": results})
	if err != nil {
		return fmt.Errorf("multi: the transaction is applied, but its results could not be printed: %w", err)
	}
	return nil
}
