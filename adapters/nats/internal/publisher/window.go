package publisher

import (
	"cmp"
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// skipSurplus moves the follower of a new account stream past the changes that the stream would drop at once. A gap replaces
// them. It skips nothing if a consumer could read them in time, unless that consumer gets a gap anyway.
func (f *follower) skipSurplus(ctx context.Context, stream *jetstream.StreamInfo) error {
	if !f.Login.erases() || IsUsed(stream) || stream.State.Consumers > 0 && f.owed == nil || stream.Config.MaxBytes <= 0 {
		return nil
	}
	after, skipped, err := f.newestThatFill(ctx, stream.Config.MaxBytes)
	if errors.Is(err, sdk.ErrCompacted) { // the stream begins with a snapshot
		return nil
	} else if err != nil {
		return err
	}
	if !skipped {
		f.position = message.After(after) // so the other teams' earlier changes are not read twice
		return nil
	}
	f.Log.Info("a new stream begins with the newest changes that it can keep", "after", after)
	f.findAudience(ctx)
	err = f.sendGap(ctx, after, false)
	f.audience = nil
	return err
}

// newestThatFill returns the last zxid after which the messages have some bytes, or after which all messages are. It reports
// whether earlier messages exist. The change log can only be read forwards, so it reads ranges of doubling width, the
// newest range first.
func (f *follower) newestThatFill(ctx context.Context, bytes int64) (after int64, skipped bool, err error) {
	status, err := f.Host.Status(ctx)
	if err != nil || status.Floor > 0 {
		return 0, false, err
	}
	type sized struct{ zxid, bytes int64 }
	format, first := f.Format, status.Last+1
	format.Reuse = new(message.Message)
	for until, width := status.Last, int64(1); until > 0 && !skipped && err == nil; until, width = until-width, 2*width {
		var kept []sized
		want := f.Filter.Following(max(until-width, 0))
		want.Details = format.Details
		err = treeclient.ReadLog(ctx, f.Host, want, until, func(txn *sdk.Transaction) bool {
			f.Filter.trim(txn)
			var size int64
			for i := range txn.Changes {
				size += int64(format.Change(txn, i).LeastBytes())
			}
			if size > 0 {
				kept, bytes, first = append(kept, sized{txn.Zxid, size}), bytes-size, min(first, txn.Zxid)
			}
			for len(kept) > 0 && bytes+kept[0].bytes <= 0 { // the later messages fill the stream
				after, skipped, bytes, kept = kept[0].zxid, true, bytes+kept[0].bytes, kept[1:]
			}
			return true
		})
	}
	return cmp.Or(after, first-1), skipped, err
}
