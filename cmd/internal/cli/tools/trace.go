package tools

import (
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/tools/trace"
)

func traceCommand(env *cli.Env) *cobra.Command {
	var listen, to string
	var data int
	cmd := &cobra.Command{
		Use:   "trace",
		Short: "Print the requests, replies and events between ZooKeeper clients and a server",
		Long: "Forward connections of ZooKeeper clients to a server, and print each request, reply and event on a line, with the\n" +
			"seconds since the start and the number of the connection. The command runs until it is interrupted. It works with\n" +
			"every server that speaks ZooKeeper's protocol.\n\n" +
			"Connect the clients to the address of --listen, without TLS. With --tls, the command speaks TLS to the server.\n" +
			"Passwords, credentials and tokens are not printed.",
		Example: "  grove trace --listen 127.0.0.1:2182 --to 127.0.0.1:2181\n  zkCli.sh -server 127.0.0.1:2182",
		Args:    cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data < 0 {
				return fmt.Errorf("--data: %d is negative", data)
			}
			config, err := env.Conn.ClientConfig()
			if err != nil {
				return cli.Fail(err)
			}
			if !cmd.Flags().Changed("to") {
				to = config.Servers[0]
			}
			to = env.Conn.WithPorts(to, parse.PlainPort, parse.SecurePort)
			listener, err := net.Listen("tcp", parse.WithPorts(listen, "2182"))
			if err != nil {
				return cli.Fail(err)
			}
			fmt.Fprintf(env.Out.Stderr, "tracing %s to %s\n", listener.Addr(), to)
			return cli.Fail(trace.Run(cmd.Context(), trace.Config{
				Listener: listener, To: to, TLS: config.TLS, Out: env.Out.Stdout, Data: data, JSON: env.Out.JSON}))
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:2182", "`HOST[:PORT]` for the clients")
	cmd.Flags().StringVar(&to, "to", cli.DefaultServers, "`HOST[:PORT]` of the server; without this flag the first address in --server")
	cmd.Flags().IntVar(&data, "data", 64, "bytes of a node's data that are printed; 0: only the length")
	return cmd
}
