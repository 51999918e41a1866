package accounts

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

func usageCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "usage", Short: "Print how much of each limit you and your spaces use", Args: names(0, 0),
		Long: "Print how much of each limit you and your spaces use. An administrator sees the 1,000 fullest owners of each\n" +
			"resource. Memory, watches and denials are those at the member that answers.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			uses, err := env.Admin.Uses(ctx)
			if err != nil {
				return cli.Fail(err)
			}
			return cli.Fail(printTable(env.Out, uses, "RESOURCE\tUSER\tSPACE\tUSE\tFULL", useCells))
		},
	}
}

func useCells(use usage.Use) []any {
	full := "-"
	if use.Limit > 0 {
		full = fmt.Sprintf("%d%%", int(100*use.Ratio()))
	}
	return []any{use.Resource, cmp.Or(use.User, "-"), cmp.Or(use.Space, "-"), cli.FormatUse(use.Amount, use.Limit), full}
}
