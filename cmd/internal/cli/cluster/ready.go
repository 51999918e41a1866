package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
)

func readyCommand(env *cli.Env) *cobra.Command {
	var local bool
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check whether a member serves clients, for readiness probes",
		Long: `Prints what the server's admin port says at /readyz: ok, and a line for each member that is absent or behind.
Of several addresses in --server, the command prefers one that serves.

The status is 0 while the server serves clients. Otherwise it is 1, and the message is the reason. With --retry the
command waits until the server serves, at most for --timeout.

The command also warns of a frontend that has never started, which keeps a pod of the Helm chart unready.`,
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
			defer cancel()
			var reply, warning string
			var err error
			if conn := dialLocal(local); conn == nil {
				err = env.Admin.Await(ctx, func(address string) (err error) {
					reply, warning, err = fetchReadiness(ctx, env.Admin, address)
					return err
				})
			} else if reply, err = "ok", reloadsocket.Answer(ctx, conn); err != nil {
				err = fmt.Errorf("%w: %w", cli.ErrStarting, err)
			}
			if err != nil {
				return cli.Fail(err)
			}
			if warning != "" {
				fmt.Fprintln(env.Out.Stderr, "warning:", warning)
			}
			if env.Out.JSON {
				return cli.Fail(env.Out.PrintJSON(map[string]any{"ready": true, "server": reply}))
			}
			_, err = fmt.Fprintln(env.Out.Stdout, reply)
			return cli.Fail(err)
		},
	}
	cmd.Flags().BoolVar(&local, "local", false, "in Grove's image: ask the container's server once, without a login")
	return cmd
}

// dialLocal connects to the server in this container. It returns nil if that is not wanted, or if no server runs here.
func dialLocal(wanted bool) net.Conn {
	if !wanted {
		return nil
	}
	conn, _ := net.Dial("unix", reloadsocket.ReadyPath()) // the admin port tells why
	return conn
}

// fetchReadiness returns the text of /readyz if the server serves clients, and otherwise an error with the reason.
// The warning names a frontend that has never started.
func fetchReadiness(ctx context.Context, admin *cli.AdminClient, address string) (reply, warning string, err error) {
	resp, err := admin.Get(ctx, address, "/readyz?frontends")
	if err != nil {
		return "", "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, cli.MaxAdminReply))
	if err != nil {
		return "", "", err
	}
	reply = strings.TrimSpace(string(body))
	if first, _, _ := strings.Cut(reply, "\n"); strings.HasPrefix(first, "the frontend ") { // only a server that serves says so
		if strings.Contains(first, " has never started") {
			warning = first
		}
		return "ok" + reply[len(first):], warning, nil
	}
	if resp.StatusCode != http.StatusOK {
		return "", "", fmt.Errorf("%w: %s", cli.ErrStarting, reply)
	}
	return reply, "", nil
}
