package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// sharedStream is the value of --stream for the stream that belongs to no account.
const sharedStream = "shared"

// idPrefix precedes the ID of a subscription in the column STREAM.
const idPrefix = "id:"

func consumerCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "consumer", Short: "List, remove and move your subscriptions and JetStream consumers",
		Long: "List, remove and move your subscriptions and JetStream consumers. An account has its own and those of its tokens,\n" +
			"and the owner of a space also those of its service accounts. A token with --allow has only its own, and an\n" +
			"administrator all. A client without an account has the subscriptions of such clients, and the consumers of the\n" +
			"shared stream, within its permissions in NATS.",
	},
		withConsumers(env, listConsumers, withStream(&cobra.Command{
			Use: "list", Short: "Print your subscriptions and consumers, sorted by lag", Args: cli.RangeArgs(0, 0),
			Long: "Print your subscriptions and JetStream consumers, those that are furthest behind first. STREAM has the stream of a\n" +
				"consumer, or id: and the ID of a subscription. PENDING counts the changes that it has not got, and UNACKED those\n" +
				"that it has not acknowledged. STATE is ok, lagging, near_limit, missed_changes, abandoned or no_answer; see\n" +
				"'grove manual nats-operations'. Further lines name a change that a subscription has got more than once, and the\n" +
				"members that lack replicas. The command fails if a consumer does not answer. It does not start JetStream.",
		})),
		withConsumers(env, removeConsumer, withStream(&cobra.Command{
			Use: "remove NAME", Short: "Delete a subscription or a consumer, and its offset", Args: cli.RangeArgs(1, 1),
			Long: "Delete a subscription or a JetStream consumer, and its offset. Stop its program first, which would create it again.\n" +
				"If several have that name, choose a subscription with --id, or a consumer with --stream.",
			Example: "  grove nats consumer remove worker\n  grove nats consumer remove worker --stream shared",
		})),
		seekCommand(env),
	)
}

// withStream gives a command the flag that selects JetStream consumers.
func withStream(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().String("stream", "", "only the JetStream consumers of the stream with this `ID`, or shared")
	return cmd
}

// consumerAction is what a command does with the consumers that its arguments select.
type consumerAction func(ctx context.Context, out *cli.Output, client consumerClient, which consumerSelection) error

// withConsumers gives a command its flags, and makes it connect and run an action.
func withConsumers(env *cli.Env, action consumerAction, cmd *cobra.Command) *cobra.Command {
	var server target
	server.addFlags(cmd.Flags())
	id := cmd.Flags().String("id", "", "only the subscription with this `ID`")
	service := cmd.Flags().String("service", "grove-service", "`PREFIX` of the server's requests, its key nats.service")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		stream, _ := cmd.Flags().GetString("stream") // "" for a command without that flag
		which, err := selectConsumers(stream, *id, args)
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

// selectConsumers parses the values of --stream and --id, and a name if there is one.
func selectConsumers(stream, id string, names []string) (which consumerSelection, err error) {
	if len(names) > 0 {
		which.Name = names[0]
		if which.Name == "" {
			return which, errors.New("the name of the consumer is empty")
		}
	}
	if id != "" {
		which.ID, err = strconv.ParseInt(strings.TrimPrefix(id, idPrefix), 10, 64)
		if err != nil || which.ID <= 0 {
			return which, fmt.Errorf("--id: %q is no ID from 'grove nats consumer list'", id)
		}
		if stream != "" {
			return which, errors.New("--id selects a subscription, and --stream JetStream consumers: give only one")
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
	for _, server := range slices.Sorted(maps.Keys(list.MissingReplicas)) {
		fmt.Fprintf(out.Stderr, "%s lacks replicas of these JetStream streams and consumers (%d): see 'grove doctor'\n",
			printable(server), list.MissingReplicas[server])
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
			answers := c.State != "no_answer"
			row(c.streamID(), cmp.Or(c.Owner, "-"), printable(c.Name), cell(c.Pending, answers), cell(c.AckPending, answers),
				cmp.Or(c.State, "ok"), last)
		}
	})
	for _, c := range list.Consumers {
		if c.Deliveries > 1 {
			fmt.Fprintf(out.Stderr, "%s (%s) has got a change of %s %d times: see 'grove nats consumer seek --help'\n",
				printable(c.Name), c.streamID(), nodeName(c.OldestPath), c.Deliveries)
		}
		if c.MissedAt != 0 {
			fmt.Fprintf(out.Stderr, "%s in stream %s may have missed changes at %s: read its nodes again; see 'grove nats status'\n",
				printable(c.Name), c.streamID(), cli.FormatTime(c.MissedAt))
		}
	}
	return cmp.Or(err, list.incomplete())
}

// nodeName returns the path of a change, which the server omits if the user may not read it.
func nodeName(path string) string { return cmp.Or(printable(path), "a node that you may not read") }

// cell returns a value for a table, or a dash if it is not known.
func cell(value any, known bool) any {
	if !known {
		return "-"
	}
	return value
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
	case list.Note != "" && (which.Stream == nil && which.ID == 0 || len(list.Consumers) == 0): // the user may mean one that is missing
		return fmt.Errorf("nothing is removed unless you choose with --id or --stream: %w", list.incomplete())
	case len(list.Consumers) == 0:
		return fmt.Errorf("you have no consumer %q there: see 'grove nats consumer list'", which.Name)
	case len(list.Consumers) > 1 && slices.ContainsFunc(list.Consumers, func(c listedConsumer) bool { return c.ID != 0 }):
		return fmt.Errorf("%d subscriptions or consumers have the name %q: choose one from 'grove nats consumer list' with --id or --stream",
			len(list.Consumers), which.Name)
	case len(list.Consumers) > 1:
		return fmt.Errorf("%d streams have a consumer %q: choose one from 'grove nats consumer list' with --stream", len(list.Consumers), which.Name)
	}
	return client.remove(ctx, list.Consumers[0], list.DeleteIn)
}
