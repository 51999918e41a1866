package accountstreams

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// metadataStartTime is the key in a consumer's metadata for the start time that its sequence number replaces.
const metadataStartTime = "grove.start_time"

// ResolveStartTime replaces a consumer's start time with a sequence number, if older changes were stored after that time.
// NATS compares the start time with the time at which it has stored a message, and a new stream stores old changes.
func ResolveStartTime(ctx context.Context, host sdk.Host, js jetstream.JetStream, stream string, c *server.ConsumerConfig) (err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	var existing *jetstream.ConsumerInfo
	if name := cmp.Or(c.Durable, c.Name); name != "" && !strings.ContainsAny(name, " \t\r\n.*>") { // JetStream refuses those
		existing, err = jsapi.ConsumerInfo(ctx, js.Conn(), stream, name)
	}
	start, asked := uint64(0), c.OptStartTime.UTC().Format(time.RFC3339Nano)
	if existing == nil && (err == nil || errors.Is(err, jetstream.ErrConsumerNotFound)) {
		start, err = afterOlderChanges(ctx, host, js, stream, *c.OptStartTime)
	} else if existing != nil && existing.Config.Metadata[metadataStartTime] == asked { // NATS cannot update a start
		start = existing.Config.OptStartSeq
	}
	if err == nil && start > 0 {
		c.DeliverPolicy, c.OptStartSeq, c.OptStartTime = server.DeliverByStartSequence, start, nil
		c.Metadata = maps.Collect(maps.All(c.Metadata))
		c.Metadata[metadataStartTime] = asked
	}
	return err
}

// afterOlderChanges returns the number after the last message that was stored since a time although its change is older,
// or 0. A change that the change log no longer has does not count as older.
func afterOlderChanges(ctx context.Context, host sdk.Host, js jetstream.JetStream, name string, since time.Time) (start uint64, _ error) {
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return 0, err
	}
	for low, high := stream.CachedInfo().State.FirstSeq, stream.CachedInfo().State.LastSeq+1; low < high; {
		middle, older := low+(high-low)/2, false
		msg, err := stream.GetMsg(ctx, middle, jetstream.WithGetMsgSubject(">"))
		if err == nil && !msg.Time.Before(since) {
			at, _ := message.PositionOf(msg.Header) // a message without a zxid is not older
			err = treeclient.ReadLog(ctx, host, sdk.Following{From: max(at.Zxid-1, 0)}, at.Zxid, func(txn *sdk.Transaction) bool {
				older = txn.Time != 0 && txn.Time < since.UnixMilli()
				return false
			})
		}
		switch {
		case older:
			low, start = msg.Sequence+1, msg.Sequence+1
		case errors.Is(err, sdk.ErrCompacted), err == nil && msg.Time.Before(since):
			low = msg.Sequence + 1
		case err == nil, errors.Is(err, jetstream.ErrMsgNotFound):
			high = middle
		default:
			return 0, err
		}
	}
	return start, nil
}
