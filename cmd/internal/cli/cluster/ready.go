package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func readyCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ready",
		Short: "Check whether a member serves clients, for readiness probes",
		Long: `Prints what the server's admin port says at /readyz: ok, and a line for each member that is down or behind.

The status is 0 while the server serves clients. Otherwise it is 1, and the message is the reason. With --retry the
command waits until the server serves, at most for --timeout.`,
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			var reply string
			err := env.Admin.Await(ctx, func(address string) (err error) {
				reply, err = fetchReadiness(ctx, env.Admin, address)
				return err
			})
			if err != nil {
				return cli.Fail(err)
			}
			if env.Out.JSON {
				return cli.Fail(env.Out.PrintJSON(map[string]any{"ready": true, "server": reply}))
			}
			_, err = fmt.Fprintln(env.Out.Stdout, reply)
			return cli.Fail(err)
		},
	}
}

// fetchReadiness returns the text of /readyz if the server serves clients, and otherwise an error with the reason.
func fetchReadiness(ctx context.Context, admin *cli.AdminClient, address string) (string, error) {
	resp, err := admin.Get(ctx, address, "/readyz")
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, cli.MaxAdminReply))
	if err != nil {
		return "", err
	}
	reply := strings.TrimSpace(string(body))
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%w: %s", cli.ErrStarting, reply)
	}
	return reply, nil
}
