package tools

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/tools/bench"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func benchCommand(env *cli.Env) *cobra.Command {
	config := bench.Config{}
	cmd := &cobra.Command{
		Use:   "bench " + strings.Join(bench.Loads, "|"),
		Short: "Measure throughput and latency",
		Long: "Measure how many operations one or several servers answer per second, and how long each operation takes.\n" +
			"The command works with every server that speaks ZooKeeper's protocol.\n\n" +
			"  get, set, create   read, write or create nodes\n" +
			"  mixed              read and write nodes\n" +
			"  watch              one session writes a node that all others watch; an operation is one event\n" +
			"  connect            open sessions and close them\n" +
			"  elsewhere          create a node at one server and look for it at the next; it counts the nodes that are missing\n\n" +
			"The command creates its nodes below /grove-bench-ID, and deletes them at the end. If you interrupt it, it\n" +
			"prints what it has measured until then. It logs in with --user, --token and --auth, but not with --sasl.",
		Example: "  grove bench mixed --sessions 32 --depth 16 --duration 30s\n  grove bench get --server zk1:2181,zk2:2181 --json",
		Args:    cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			connection, err := env.Conn.ClientConfig()
			if err != nil {
				return cli.Fail(err)
			}
			config.Load, config.Servers, config.TLS = args[0], connection.Servers, connection.TLS
			for _, login := range connection.Auth {
				if login.Scheme != sdk.SchemeSASL {
					config.Logins = append(config.Logins, login)
				}
			}
			if err := config.Check(); err != nil {
				return err
			}
			if err := awaitServers(cmd.Context(), env.Conn, &config); err != nil {
				return cli.Fail(cli.AdviseTLS(err))
			}
			report, err := bench.Run(cmd.Context(), config)
			if report == nil && errors.Is(err, sdk.CodeNoNode) {
				err = fmt.Errorf("%w; create the node of --below first: 'grove create -p %s'", err, config.Parent)
			}
			if report != nil {
				err = errors.Join(printReport(env.Out, report), err)
			}
			return cli.Fail(err)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&config.Sessions, "sessions", 8, "sessions that are open at the same time")
	flags.IntVar(&config.Depth, "depth", 1, "requests that each session has in flight")
	flags.IntVar(&config.Size, "size", 100, "bytes of data in a node")
	flags.StringVar(&config.Data, "data", "", "write this `TEXT` instead of --size bytes, such as a document that a validator accepts")
	flags.IntVar(&config.Keys, "keys", 1000, "nodes to read and write")
	flags.IntVar(&config.Writes, "writes", 10, "percentage of writes in the load mixed")
	flags.StringVar(&config.Parent, "below", "/", "create the nodes below this `PATH`, such as a space")
	flags.BoolVar(&config.Lockstep, "lockstep", false, "in the load watch, set the watches again only when all sessions have the event")
	flags.DurationVar(&config.Duration, "duration", 10*time.Second, "time to measure")
	flags.Int64Var(&config.Count, "count", 0, "end after this number of operations; 0: when the time is over")
	return cmd
}

// awaitServers obeys --retry: it waits until each server has opened a session.
func awaitServers(ctx context.Context, conn *cli.Connection, config *bench.Config) error {
	if !conn.Retries() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, conn.Timeout)
	defer cancel()
	for _, server := range config.Servers {
		session, err := conn.Dial(ctx, client.Config{Servers: []string{server}, TLS: config.TLS, Auth: config.Logins})
		if err != nil {
			return err
		}
		_ = session.Close() // otherwise it expires
	}
	return nil
}

func printReport(out *cli.Output, r *bench.Report) error {
	if out.JSON {
		return out.PrintJSON(r)
	}
	return r.Write(out.Stdout)
}
