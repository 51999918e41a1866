package accounts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// withOwnPassword is Env.Action for a command that gives a secret to the account in its argument, by default the user's own.
// The server lets no token do that. So if it refuses the one of 'grove login', the command asks for the password, and
// runs again.
func withOwnPassword(env *cli.Env, body func(context.Context, *client.Client, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		user := "" // whose password the server wants
		err := env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			err := body(ctx, c, args)
			if errors.Is(err, sdk.CodeNoAuth) && env.Conn.UsesSavedToken() {
				user = ownAccount(ctx, c, optional(args))
			}
			return err
		})(cmd, args)
		if user == "" {
			return err
		}
		if !env.HasTerminal() {
			return cli.Fail(fmt.Errorf("%w: add --user @FILE with the line %s:PASSWORD, or run the command on a terminal", err, user))
		}
		password, err := env.AskHidden(cmd.Context(), "Current password of "+user+": ")
		if err == nil {
			err = access.CheckPassword(password)
		}
		if err != nil {
			return cli.Fail(err)
		}
		env.Conn.UsePassword(user, password)
		return env.Action(body)(cmd, args)
	}
}

// ownAccount returns the account of a session if name is that account or empty. Otherwise it returns "".
func ownAccount(ctx context.Context, c *client.Client, name string) string {
	reply, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if err != nil || name != "" && !slices.Contains(reply.Caller.Accounts, name) {
		return ""
	}
	return optional(reply.Caller.Accounts)
}
