package publisher

import (
	"context"
	"errors"
	"slices"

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
	after, ahead, err := f.newestThatFill(ctx, stream.Config.MaxBytes)
	if errors.Is(err, sdk.ErrCompacted) { // the stream begins with a snapshot
		return nil
	} else if err != nil {
		return err
	}
	f.ahead = ahead
	if after == 0 {
		return nil
	}
	f.Log.Info("a new stream begins with the newest changes that it can keep", "after", after)
	f.findAudience(ctx)
	err = f.sendGap(ctx, after, false)
	f.audience = nil
	return err
}

// newestThatFill returns the last zxid after which the messages have some bytes, or 0 if the stream can keep all messages.
// It also returns the value of follower.ahead. The change log can only be read forwards, so it reads ranges of
// doubling width, the newest range first.
func (f *follower) newestThatFill(ctx context.Context, bytes int64) (after int64, ahead []int64, err error) {
	status, err := f.Host.Status(ctx)
	if err != nil || status.Floor > 0 {
		return 0, nil, err
	}
	type sized struct{ zxid, bytes int64 }
	format := f.Format
	format.Reuse = new(message.Message)
	for until, width := status.Last, int64(1); until > 0 && after == 0 && err == nil; until, width = until-width, 2*width {
		var kept []sized
		visit := func(txn *sdk.Transaction) bool {
			f.Filter.trim(txn)
			var size int64
			for i := range txn.Changes {
				size += int64(format.Change(txn, i).LeastBytes())
			}
			if size > 0 {
				kept, bytes = append(kept, sized{txn.Zxid, size}), bytes-size
			}
			for len(kept) > 0 && bytes+kept[0].bytes <= 0 { // the later messages fill the stream
				after, bytes, kept = kept[0].zxid, bytes+kept[0].bytes, kept[1:]
			}
			return true
		}
		want := f.Filter.Following(max(until-width, 0))
		want.Details = format.Details
		err = treeclient.ReadLog(ctx, f.Host, want, until, visit)
		if errors.Is(err, sdk.ErrCompacted) && len(kept) == 0 { // the range begins before the cluster's first zxid
			want.From, width = 0, until
			err = treeclient.ReadLog(ctx, f.Host, want, until, visit)
		}
		for _, txn := range kept {
			ahead = append(ahead, txn.zxid)
		}
	}
	slices.Sort(ahead)
	return after, append(ahead, status.Last+1), err
}

// minJump is the number of zxids that cost more to read than a new feed costs.
const minJump = 4096

// jump moves the position past the changes of other teams that newestThatFill has read, and reports whether it has done so.
func (f *follower) jump() bool {
	for len(f.ahead) > 0 && f.ahead[0] <= f.position.Zxid {
		f.ahead = f.ahead[1:]
	}
	if len(f.ahead) == 0 {
		f.ahead = nil // frees the memory
		return false
	}
	if f.ahead[0]-f.position.Zxid <= minJump {
		return false
	}
	f.position = message.After(f.ahead[0] - 1)
	return true
}
