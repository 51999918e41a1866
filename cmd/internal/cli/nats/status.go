package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/spf13/cobra"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// statsSubject is where every publisher answers a request.
const statsSubject = "$SRV.STATS.grove"

// observerName is the name of a connection that does not wake a resting embedded server.
const observerName = "grove status"

// replyGap is the time without a reply after which the command stops collecting.
const replyGap = 300 * time.Millisecond

// publisher is what one server has answered.
type publisher struct {
	adapter.Metrics
	Consumers []finding  `json:"consumers,omitempty"` // only of the first server of each service
	Streams   []progress `json:"streams,omitempty"`   // likewise

	service string // the prefix of its requests
}

func statusCommand(env *cli.Env) *cobra.Command {
	var server target
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Print the state and the lag of Grove's publishers to NATS",
		Long: "Print the state of each Grove server that publishes to this NATS server, or waits to do so. LAG is the distance\n" +
			"in zxids from the last published change to the last change, and BEHIND the time since that change was made.\n" +
			"NOTE says why nothing is published, and which copies of the stream are behind. The other columns count since\n" +
			"the start: SKIPPED the changes that no message could hold, and STRAYS the messages of others in the stream.\n\n" +
			"That table leaves out the streams of accounts. The next one has a line for each in your 'grove stream list'.\n\n" +
			"The last table names each consumer whose filter can get nothing, that has fallen behind, or that another account\n" +
			"has replaced, with the remedy. It covers those streams, and the shared one if your login reaches it.\n\n" +
			"--json also has resting and filling, which say that the stream waits for its first client or is being filled,\n" +
			"kv_unnamed for the nodes whose key would be too long for the bucket, and kv_why for why the bucket is behind.\n" +
			"The command does not wake an idle NATS server. The request grove-service.status asks a single member.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Fail(printStatus(cmd.Context(), env, server))
		},
	}
	server.addFlags(cmd.Flags())
	return cmd
}

func printStatus(ctx context.Context, env *cli.Env, server target) error {
	conn, err := connect(ctx, env.Conn, server, nats.Name(observerName))
	if err != nil {
		return err
	}
	defer conn.Close()
	var publishers []publisher
	none := fmt.Errorf("no publisher of Grove answers at %s: check that nats.enabled and nats.service are set on the Grove server", conn.ConnectedUrlRedacted())
	err = env.Conn.AwaitStart(ctx, func(err error) bool { return errors.Is(err, none) }, func() (err error) {
		if publishers, err = fetchPublishers(ctx, conn, env.Conn.Timeout); err == nil && len(publishers) == 0 {
			return none
		}
		return err
	})
	if err != nil {
		return err
	}
	var findings []finding
	var streams []progress
	for i := range publishers {
		p := &publishers[i]
		if p.service != "" && !slices.ContainsFunc(publishers[:i], func(other publisher) bool { return other.service == p.service }) {
			p.Consumers, p.Streams = fetchFindings(ctx, conn, p.service, env.Conn.Timeout)
		}
		findings, streams = append(findings, p.Consumers...), append(streams, p.Streams...)
	}
	if env.Out.JSON {
		return env.Out.PrintJSON(publishers)
	}
	return errors.Join(printPublishers(env.Out, publishers), printProgress(env.Out, streams), printFindings(env.Out, findings))
}

// fetchPublishers asks all publishers for their metrics, and sorts the replies by server.
func fetchPublishers(ctx context.Context, conn *nats.Conn, wait time.Duration) (publishers []publisher, err error) {
	inbox := conn.NewRespInbox()
	answers, err := conn.SubscribeSync(inbox)
	if err != nil {
		return nil, fmt.Errorf("ask the publishers: %w", err)
	}
	if err := conn.PublishRequest(statsSubject, inbox, nil); err != nil {
		return nil, fmt.Errorf("ask the publishers: %w", err)
	}
	for ; ; wait = replyGap {
		ctx, cancel := context.WithTimeout(ctx, wait)
		msg, err := answers.NextMsgWithContext(ctx)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("ask the publishers: %w", err)
		}
		if m, ok := parseMetrics(msg.Data); ok {
			publishers = append(publishers, m)
		}
	}
	slices.SortFunc(publishers, func(a, b publisher) int { return cmp.Compare(a.Node, b.Node) })
	return publishers, nil
}

// parseMetrics decodes a publisher's reply. It reports false for the reply of another program whose service has the same
// name.
func parseMetrics(answer []byte) (m publisher, ok bool) {
	var stats micro.Stats
	if err := json.Unmarshal(answer, &stats); err != nil {
		return m, false
	}
	i := slices.IndexFunc(stats.Endpoints, func(e *micro.EndpointStats) bool { return e != nil && e.Name == "status" })
	if i < 0 {
		return m, false
	}
	m.service = strings.TrimSuffix(stats.Endpoints[i].Subject, ".status")
	return m, json.Unmarshal(stats.Endpoints[i].Data, &m.Metrics) == nil
}

func printPublishers(out *cli.Output, publishers []publisher) error {
	w := tabwriter.NewWriter(out.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tPUBLISHES\tZXID\tLAG\tBEHIND\tMESSAGES\tGAPS\tSKIPPED\tSTRAYS\tNOTE")
	for _, m := range publishers {
		fmt.Fprintf(w, "%s\t%t\t%#x\t%d\t%v\t%d\t%d\t%d\t%d\t%s\n", m.Node, m.Publishes, m.Zxid, m.LagZxid,
			time.Duration(m.LagMillis)*time.Millisecond, m.Messages, m.Gaps, m.Skipped, m.Strays, note(&m.Metrics))
	}
	if !slices.ContainsFunc(publishers, func(m publisher) bool { return m.Publishes || m.Resting || m.Filling }) {
		fmt.Fprintln(w, "Nothing is published: none of the servers that have answered publishes.")
	}
	return w.Flush()
}

// note returns all faults that a server reports, on one line, or that it rests.
func note(m *adapter.Metrics) string {
	faults := slices.DeleteFunc([]string{m.Why, m.Copies, m.KV}, func(text string) bool { return text == "" })
	if len(faults) == 0 && m.Resting {
		return "ready; the shared stream is filled at its first use, and subscriptions and the streams of accounts do not need it"
	}
	if len(faults) == 0 && m.Filling {
		return "the stream is being filled from the change log"
	}
	return cmp.Or(strings.ReplaceAll(strings.Join(faults, "; "), "\n", "; "), "-")
}
