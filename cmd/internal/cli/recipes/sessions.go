package recipes

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/client"
)

// defaultSession asks for the client's default session timeout.
const defaultSession = 0

// runSessions calls serve in a session, and again in a new session whenever one expires. --timeout applies only to opening
// the first session. If that fails, the error has the status exitUnavailable.
func runSessions(ctx context.Context, env *cli.Env, sessionTimeout time.Duration, serve func(context.Context, *client.Client) error) error {
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return cli.Fail(err)
	}
	config.Timeout = sessionTimeout
	connecting, cancel := timeout.With(ctx, env.Conn.Timeout)
	defer cancel()
	served := false
	err = env.Conn.AwaitStart(connecting, func(err error) bool { return !served && cli.IsDown(err) }, func() error {
		return client.Run(connecting, network.WithDialer(ctx, config), func(ctx context.Context, c *client.Client) error {
			if !served {
				served = true
				timeout.Pause(ctx) // the timeout never resumes
			}
			return serve(ctx, c)
		})
	})
	if served || err == nil {
		return cli.Fail(err)
	}
	return &cli.ExitError{Err: env.Admin.ExplainFailure(ctx, cli.AdviseTLS(err)), Status: exitUnavailable}
}
