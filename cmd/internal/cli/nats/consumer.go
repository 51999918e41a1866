package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// sharedStream is the value of --stream for the stream that belongs to no account.
const sharedStream = "shared"

func consumerCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "consumer", Short: "List and remove your JetStream consumers",
		Long: "List and remove your JetStream consumers. An account has those in its own stream and in the streams of its tokens,\n" +
			"and those that it has declared on the shared stream. A token with --allow has those in its stream, and an\n" +
			"administrator all. A client without an account has those of the shared stream, within its permissions in NATS.",
	},
		withConsumers(env, listConsumers, &cobra.Command{
			Use: "list", Short: "Print your consumers, sorted by lag", Args: cli.RangeArgs(0, 0),
			Long: "Print your consumers, those that are furthest behind first. PENDING counts the messages that a consumer has not\n" +
				"got, and UNACKED those that it has not acknowledged. STATE is ok, lagging, near_limit, missed_changes or\n" +
				"abandoned; see 'grove manual nats-operations'. The command does not wake an idle NATS server.",
		}),
		withConsumers(env, removeConsumer, &cobra.Command{
			Use: "remove NAME", Short: "Delete a consumer and its offset", Args: cli.RangeArgs(1, 1),
			Long: "Delete a consumer, and its place in the stream. Stop its program first, which may otherwise declare it again.\n" +
				"If several of your streams have that name, choose one with --stream.",
			Example: "  grove nats consumer remove worker\n  grove nats consumer remove worker --stream shared",
		}),
	)
}

// consumerAction is what a command does with the consumers that its arguments select.
type consumerAction func(ctx context.Context, out *cli.Output, client consumerClient, which consumerSelection) error

// withConsumers gives a command its flags, and makes it connect and run an action.
func withConsumers(env *cli.Env, action consumerAction, cmd *cobra.Command) *cobra.Command {
	var server target
	server.addFlags(cmd.Flags())
	stream := cmd.Flags().String("stream", "", "only the stream with this `ID`, or shared")
	service := cmd.Flags().String("service", "grove-service", "`PREFIX` of the server's requests, its key nats.service")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		which, err := selectConsumers(*stream, args)
		if err != nil {
			return cli.UsageError(err)
		}
		conn, err := connect(cmd.Context(), env.Conn, server, nats.Name(observerName))
		if err != nil {
			return cli.Fail(err)
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), env.Conn.Timeout)
		defer cancel()
		ctx, refuse := context.WithCancelCause(ctx)
		defer refuse(nil)
		conn.SetErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refuse(err) }) // such as a missing permission
		err = action(ctx, env.Out, consumerClient{conn, *service, env.Conn}, which)
		if errors.Is(err, context.Canceled) {
			err = cmp.Or(context.Cause(ctx), err)
		}
		return cli.Fail(err)
	}
	return cmd
}

// selectConsumers parses the value of --stream, and a name if there is one.
func selectConsumers(stream string, names []string) (which consumerSelection, err error) {
	if len(names) > 0 {
		which.Name = names[0]
		if which.Name == "" {
			return which, errors.New("the name of the consumer is empty")
		}
	}
	switch stream {
	case "":
	case sharedStream:
		which.Stream = new(int64)
	default:
		id, err := strconv.ParseInt(stream, 10, 64)
		if err != nil || id <= 0 {
			return which, fmt.Errorf("--stream: %q is neither shared nor an ID from 'grove stream list'", stream)
		}
		which.Stream = &id
	}
	return which, nil
}

func listConsumers(ctx context.Context, out *cli.Output, client consumerClient, which consumerSelection) error {
	list, err := client.list(ctx, which)
	if err != nil {
		return err
	}
	if out.JSON {
		return cmp.Or(out.PrintJSON(list.Consumers), list.incomplete())
	}
	err = out.PrintTable("STREAM\tOWNER\tCONSUMER\tPENDING\tUNACKED\tSTATE\tLAST DELIVERY", func(row func(...any)) {
		for _, c := range list.Consumers {
			last := "-"
			if c.LastDelivery != 0 {
				last = cli.FormatTime(c.LastDelivery)
			}
			row(c.streamID(), cmp.Or(c.Owner, "-"), printable(c.Name), c.Pending, c.AckPending, cmp.Or(c.State, "ok"), last)
		}
	})
	for _, c := range list.Consumers {
		if c.MissedAt != 0 {
			fmt.Fprintf(out.Stderr, "%s in stream %s may have missed changes at %s: read its nodes again; see 'grove nats status'\n",
				printable(c.Name), c.streamID(), cli.FormatTime(c.MissedAt))
		}
	}
	return cmp.Or(err, list.incomplete())
}

// printable quotes a name that has control characters.
func printable(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(name)
	}
	return name
}

func removeConsumer(ctx context.Context, _ *cli.Output, client consumerClient, which consumerSelection) error {
	list, err := client.list(ctx, which)
	switch {
	case err != nil:
		return err
	case list.Note != "" && (which.Stream == nil || len(list.Consumers) == 0): // the user may mean one that is missing
		return fmt.Errorf("nothing is removed: %w", list.incomplete())
	case len(list.Consumers) == 0:
		return fmt.Errorf("you have no consumer %q there: see 'grove nats consumer list'", which.Name)
	case len(list.Consumers) > 1:
		return fmt.Errorf("%d streams have a consumer %q: choose one from 'grove nats consumer list' with --stream", len(list.Consumers), which.Name)
	}
	return client.remove(ctx, list.Consumers[0], list.DeleteIn)
}
