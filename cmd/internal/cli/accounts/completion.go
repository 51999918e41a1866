package accounts

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// complete returns a function that completes each argument with the names in a list. The last list is also for all later
// arguments, and "" offers nothing.
func complete(env *cli.Env, lists ...access.Action) cobra.CompletionFunc {
	return env.CompleteNames(func(ctx context.Context, c *client.Client, args []string) (found []string) {
		list := lists[min(len(args), len(lists)-1)]
		if list == "" {
			return nil
		}
		reply, _ := access.Do(ctx, c, access.Request{Do: list}) // a shell shows no error
		for _, account := range reply.Accounts {
			found = append(found, account.Name)
		}
		for _, role := range reply.Roles {
			found = append(found, role.Name)
		}
		for _, token := range reply.Tokens {
			found = append(found, token.ID)
		}
		for _, space := range reply.Spaces {
			found = append(found, space.Name)
		}
		return found
	})
}

// completeFlag lets a shell complete the value of a flag with the names in a list.
func completeFlag(env *cli.Env, cmd *cobra.Command, flag string, list access.Action) {
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc(flag, complete(env, list)))
}
