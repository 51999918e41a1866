package nats

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// seekRequest is the body of the request consumer.seek.
type seekRequest struct {
	ID   int64 `json:"id"`
	Skip bool  `json:"skip,omitempty"`
	Zxid int64 `json:"zxid,omitempty"`
	Time int64 `json:"time,omitempty"` // milliseconds since 1970
}

// seekReply is the reply to it.
type seekReply struct {
	Zxid    int64  `json:"zxid,omitempty"`    // with which the subscription continues
	Skipped string `json:"skipped,omitempty"` // the path of the change, unless the user may not read it
}

func seekCommand(env *cli.Env) *cobra.Command {
	var to seekRequest
	seek := func(ctx context.Context, out *cli.Output, client consumerClient, which consumerSelection) error {
		return seekSubscription(ctx, out, client, which, to)
	}
	cmd := withConsumers(env, seek, &cobra.Command{
		Use: "seek NAME", Short: "Skip a change that always fails, or move the offset of a subscription", Args: cli.RangeArgs(1, 1),
		Long: "Skip the oldest unacknowledged change of a subscription and print its path, or move the offset back or forward.\n" +
			"The program may keep running. It gets a gap, and then the changes from the new offset on, as far as Grove still\n" +
			"has them. If several subscriptions have that name, choose one with --id. The command moves no JetStream consumer.",
		Example: "  grove nats consumer seek worker --skip\n  grove nats consumer seek worker --zxid 0x68a72033c9c06\n" +
			"  grove nats consumer seek worker --time 2026-01-31T12:00:00Z",
	})
	cmd.Flags().BoolVar(&to.Skip, "skip", false, "skip the oldest unacknowledged change")
	cmd.Flags().String("zxid", "", "continue with the transaction with this `ZXID`")
	cmd.Flags().String("time", "", "continue with the first change from this `TIME` on; without a zone it is local")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := to.parse(cmd.Flags()); err != nil {
			return cli.UsageError(err)
		}
		return run(cmd, args)
	}
	return cmd
}

// parse takes the values of --zxid and --time.
func (r *seekRequest) parse(flags *pflag.FlagSet) (err error) {
	zxid, moment := flags.Lookup("zxid"), flags.Lookup("time")
	switch {
	case r.Skip && !zxid.Changed && !moment.Changed:
	case !r.Skip && zxid.Changed && !moment.Changed:
		r.Zxid, err = strconv.ParseInt(zxid.Value.String(), 0, 64)
		if err != nil || r.Zxid <= 0 {
			return fmt.Errorf("--zxid: %q is no zxid, such as 0x68a72033c9c06", zxid.Value)
		}
	case !r.Skip && !zxid.Changed && moment.Changed:
		at, ok := cli.ParseTime(moment.Value.String())
		if !ok {
			return fmt.Errorf("--time: %q is no time, such as 2026-01-31T12:00:00Z", moment.Value)
		}
		r.Time = max(at.UnixMilli(), 1) // 0 would mean no time
	default:
		return errors.New("give one of --skip, --zxid and --time")
	}
	return nil
}

func seekSubscription(ctx context.Context, out *cli.Output, client consumerClient, which consumerSelection, to seekRequest) error {
	which.Subscriptions = true
	list, err := client.list(ctx, which)
	switch {
	case err != nil:
		return err
	case list.Note != "":
		return list.incomplete()
	case len(list.Consumers) == 0 || list.Consumers[0].ID == 0:
		return fmt.Errorf("you have no subscription %q: see 'grove nats consumer list', where only subscriptions have an ID", which.Name)
	case len(list.Consumers) > 1:
		return fmt.Errorf("%d subscriptions have the name %q: choose one from 'grove nats consumer list' with --id", len(list.Consumers), which.Name)
	}
	to.ID = list.Consumers[0].ID
	var reply seekReply
	err = client.request(ctx, "seek", to, &reply)
	if isUnanswered(err) {
		client.flags.NoteUnanswered()
	}
	switch {
	case err != nil:
		return err
	case out.JSON:
		return out.PrintJSON(reply)
	case to.Skip:
		_, err = fmt.Fprintln(out.Stdout, "skipped a change of", nodeName(reply.Skipped))
	default:
		_, err = fmt.Fprintf(out.Stdout, "%s continues with zxid %#x\n", printable(which.Name), reply.Zxid)
	}
	return err
}
