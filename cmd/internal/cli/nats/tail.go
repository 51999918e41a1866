package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func tailCommand(env *cli.Env) *cobra.Command {
	t := &tail{out: env.Out, conn: env.Conn}
	var from, prefix string
	cmd := &cobra.Command{
		Use:   "tail [PATH|SUBJECT]",
		Short: "Print the changes that Grove publishes to NATS",
		Long: "Print the changes that Grove publishes to NATS, one on each line: subject, zxid, path and data. The command runs\n" +
			"until it is interrupted, or until it has printed -n messages.\n\n" +
			"PATH selects the changes of a node and of all nodes below it. SUBJECT selects them as in NATS: the default\n" +
			"'grove.>' selects all, 'grove.*.app.>' those below /app, and 'grove.deleted.>' all deletions.\n\n" +
			"Without --from, the command prints only messages that arrive while it is connected. With --from, it reads the\n" +
			"change log, which also has earlier changes, and misses none when the connection breaks. A line on standard\n" +
			"error that starts with 'gap:' says when changes may be missing, for example after a restore.\n\n" +
			"With --user or --token, the command prints what that account may read, with private nodes and its spaces.",
		Example: "  grove nats tail /app\n  grove nats tail 'grove.deleted.>'\n  grove nats tail --from all -n 10",
		Args:    cli.RangeArgs(0, 1),
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if t.from, err = parseFrom(from); err != nil {
				return fmt.Errorf("nats tail: --from: %w", err)
			}
			if t.count < 0 {
				return fmt.Errorf("nats tail: -n: %d is negative", t.count)
			}
			t.earlier = from != ""
			return t.choose(append(args, prefix+".>")[0], prefix)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Fail(t.run(cmd.Context()))
		},
	}
	flags := cmd.Flags()
	t.target.addFlags(flags)
	flags.IntVarP(&t.count, "number", "n", 0, "end after this number of messages; 0: never")
	flags.StringVar(&from, "from", "", "begin with the changes of this `ZXID`, or with all that are in the change log")
	flags.StringVar(&prefix, "prefix", defaultPrefix, "the server's nats.subject, as the `PREFIX` of the subjects of changes")
	flags.StringVar(&t.service, "service", "grove-service", "the server's nats.service, as the `PREFIX` of the requests of --from")
	return cmd
}

// parseFrom parses the value of --from: a zxid, or 0 for "" and for all.
func parseFrom(text string) (int64, error) {
	if text == "" || text == "all" {
		return 0, nil
	}
	zxid, err := strconv.ParseInt(text, 0, 64)
	if err != nil || zxid < 0 {
		return 0, fmt.Errorf("%q is neither a zxid, such as 1234 or 0x4d2, nor the word all", text)
	}
	return zxid, nil
}

// tail holds the settings of one run of 'grove nats tail'.
type tail struct {
	out  *cli.Output
	conn *cli.Connection
	target
	selected selection
	count    int    // messages to print; 0: no limit
	earlier  bool   // --from was given: read the change log, not only new messages
	from     int64  // first zxid to print
	service  string // prefix of the subjects of requests
}

// choose selects the changes of a path or a subject, and warns if the subject seems wrong.
func (t *tail) choose(text, prefix string) error {
	selected, warning, err := parseSelection(text, prefix)
	if err != nil {
		return fmt.Errorf("nats tail: %w", err)
	}
	if warning != "" {
		_, _ = fmt.Fprintln(t.out.Stderr, "warning:", warning)
	}
	t.selected = selected
	return nil
}

func (t *tail) run(ctx context.Context) error {
	conn, err := connect(ctx, t.conn, t.target, nats.Name("grove nats tail"), nats.MaxReconnects(-1),
		nats.PingInterval(5*time.Second), // to leave a member that hangs; on a slow link the answer waits behind the messages
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { t.reportDisconnect(err) }))
	if err != nil {
		return err
	}
	defer conn.Close()
	skipRefusedLogins(conn)
	if t.earlier {
		err = t.printEarlier(ctx, conn)
	} else {
		err = t.printLive(ctx, conn, t.selected.subject)
	}
	if ctx.Err() != nil {
		return nil // an interrupt is the normal end
	}
	return t.explainRefusal(t.conn, err)
}

// reportDisconnect prints that the connection was lost. The NATS client also calls it on a normal close, with a nil error.
func (t *tail) reportDisconnect(err error) {
	if err != nil {
		_, _ = fmt.Fprintln(t.out.Stderr, "connection lost, connecting again:", err)
	}
}

// skipRefusedLogins keeps the NATS client from printing each refused login. It ends after two at one server.
func skipRefusedLogins(conn *nats.Conn) {
	report := conn.ErrorHandler()
	conn.SetErrorHandler(func(conn *nats.Conn, subscription *nats.Subscription, err error) {
		if !errors.Is(err, nats.ErrAuthorization) {
			report(conn, subscription, err)
		}
	})
}

// endOf returns why a connection has ended.
func endOf(conn *nats.Conn) error {
	return fmt.Errorf("the connection has ended: %w", cmp.Or(conn.LastError(), nats.ErrConnectionClosed))
}

// printLive subscribes to the subject and prints messages as they arrive.
func (t *tail) printLive(ctx context.Context, conn *nats.Conn, subject string) error {
	conn.SetReconnectHandler(func(*nats.Conn) {
		t.warnOfGap("changes that were published while the connection was lost are missing, which --from avoids")
	})
	err := t.listenForGaps(conn, subject) // first, so that a refusal of the other subscription is the last error
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	filters := t.selected.filters()
	subject = strings.Join(filters, " and ")
	subscription, err := subscribe(conn, filters)
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	if err := t.confirmSubscription(ctx, conn, subject); err != nil {
		return err
	}
	for n := 0; ; {
		msg, err := subscription.NextMsgWithContext(ctx)
		if errors.Is(err, nats.ErrSlowConsumer) {
			return fmt.Errorf("%s: messages were lost because they arrived faster than they were printed; with --from none are lost", subject)
		}
		if errors.Is(err, nats.ErrConnectionClosed) && conn.LastError() != nil { // as after a revocation
			return endOf(conn)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		n++
		if err := t.print(msg.Subject, msg.Header, msg.Data); err != nil || n == t.count {
			return err
		}
	}
}

// confirmSubscription waits until the server has accepted the subscription, and prints that the command is listening.
func (t *tail) confirmSubscription(ctx context.Context, conn *nats.Conn, subject string) error {
	ctx, cancel := context.WithTimeout(ctx, t.conn.Timeout)
	defer cancel()
	if err := conn.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	gaps := gapBeside(t.selected.subject)
	if err := conn.LastError(); isRefusalOf(gaps, err) {
		_, _ = fmt.Fprintln(t.out.Stderr, "NATS refuses a subscription to", gaps+": gaps go unnoticed")
	} else if err != nil { // the server refused the subscription
		return fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	_, err := fmt.Fprintln(t.out.Stderr, "listening to", t.selected.name, "at", conn.ConnectedUrlRedacted())
	return err
}
