package recipes

import (
	"context"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
)

// runSessions calls [cli.Sessions.Run]. If the first session cannot be opened, the error has the status exitUnavailable.
func runSessions(ctx context.Context, sessions cli.Sessions, serve func(context.Context, *client.Client) error) error {
	config, err := sessions.Env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	served := false
	err = sessions.Run(ctx, config, func(ctx context.Context, c *client.Client) error {
		served = true
		return serve(ctx, c)
	})
	if served || err == nil {
		return cli.Fail(err)
	}
	return &cli.ExitError{Err: err, Status: exitUnavailable}
}
