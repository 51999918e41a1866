package recipes

import (
	"context"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
)

// runSessions calls serve in a session, and again in the next one when that has expired. The time of --timeout is for the
// first session only. The error has status 75 if there was none.
func runSessions(ctx context.Context, env *cli.Env, serve func(ctx context.Context, k *client.Client) error) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	connecting, cancel := cli.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	served := false
	err = client.Run(connecting, config, func(ctx context.Context, k *client.Client) error {
		if !served {
			served = true
			cli.PauseTimeout(ctx) // for good
		}
		return serve(ctx, k)
	})
	if served || err == nil {
		return cli.Fail(err)
	}
	return &cli.ExitError{Err: env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err)), Status: exitUnavailable}
}
