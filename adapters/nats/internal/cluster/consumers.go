package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// mergeConsumers adds the durable consumers of the source stream to the target in the NATS cluster. Each continues at the
// first change that it has not acknowledged.
func (m *streamMove) mergeConsumers(ctx context.Context, target jetstream.Stream) error {
	source, err := m.from.Stream(ctx, m.name)
	if err != nil {
		return err
	}
	consumers := source.ListConsumers(ctx)
	for info := range consumers.Info() {
		if info.Config.Durable == "" {
			continue
		}
		if err := mergeConsumer(ctx, source, target, info); err != nil {
			return fmt.Errorf("consumer %s: %w", info.Name, err)
		}
	}
	return consumers.Err()
}

// mergeConsumer creates a consumer on the target. If the target has one with the same name, the earlier of the two positions
// wins, so a client may receive changes again but misses none.
func mergeConsumer(ctx context.Context, source, target jetstream.Stream, info *jetstream.ConsumerInfo) error {
	next, err := translateSequence(ctx, source, target, info.AckFloor.Stream+1)
	if err != nil {
		return err
	}
	existing, err := target.Consumer(ctx, info.Name)
	switch {
	case errors.Is(err, jetstream.ErrConsumerNotFound):
	case err != nil:
		return err
	case leaderless(existing.CachedInfo()):
		return errors.New("it has no leader yet, so nobody knows its place")
	case acknowledged(existing.CachedInfo()) < next:
		return nil
	default:
		if err := target.DeleteConsumer(ctx, info.Name); err != nil {
			return err
		}
	}
	config := info.Config
	config.DeliverPolicy, config.OptStartSeq, config.OptStartTime = jetstream.DeliverByStartSequencePolicy, next, nil
	config.Metadata = maps.Clone(config.Metadata)
	maps.DeleteFunc(config.Metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats.") })
	_, err = target.CreateConsumer(ctx, config)
	return err
}

// acknowledged returns the sequence number up to which a consumer has acknowledged everything. The server may report 0 for
// a consumer that was just created with a start sequence, so the messages before that start count as acknowledged.
func acknowledged(info *jetstream.ConsumerInfo) uint64 {
	if info.Config.DeliverPolicy != jetstream.DeliverByStartSequencePolicy {
		return info.AckFloor.Stream
	}
	return max(info.AckFloor.Stream+1, info.Config.OptStartSeq) - 1
}

// leaderless reports whether the information comes from a server that does not lead the consumer's raft group. Such a server
// may claim that nothing has been acknowledged.
func leaderless(info *jetstream.ConsumerInfo) bool {
	return info.Cluster != nil && info.Cluster.Leader == ""
}

// translateSequence takes the change at a sequence number of the source, and returns its sequence number in the target.
// If the target does not have that change, it returns the number of the next one. Either stream may have holes.
func translateSequence(ctx context.Context, source, target jetstream.Stream, sequence uint64) (uint64, error) {
	want, unread, err := positionFrom(ctx, source, sequence)
	if err == nil && !unread { // the consumer has read everything
		want, err = lastPosition(ctx, source)
	}
	if err != nil {
		return 0, err
	}
	info, err := target.Info(ctx)
	if err != nil {
		return 0, err
	}
	low, high := max(info.State.FirstSeq, 1), info.State.LastSeq+1
	for low < high { // the messages before low are earlier than the change, those from high on are not
		middle := low + (high-low)/2
		at, found, err := positionFrom(ctx, target, middle)
		if err != nil {
			return 0, err
		}
		order := cmp.Or(cmp.Compare(at.Zxid, want.Zxid), cmp.Compare(at.Index, want.Index))
		if found && (order < 0 || order == 0 && !unread) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, nil
}

// positionFrom returns the position of the first message at or after a sequence number. It skips the JetStream answers
// that clients have had stored, which have none.
func positionFrom(ctx context.Context, stream jetstream.Stream, sequence uint64) (at message.Position, found bool, err error) {
	for {
		msg, err := stream.GetMsg(ctx, sequence, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return at, false, nil
		}
		if err != nil {
			return at, false, err
		}
		if at, err := message.PositionOf(msg.Header); err == nil {
			return at, true, nil
		}
		sequence = msg.Sequence + 1
	}
}

// lastPosition returns the position of a stream's last message that has one, or the zero position.
func lastPosition(ctx context.Context, stream jetstream.Stream) (last message.Position, err error) {
	state := stream.CachedInfo().State
	for low, high := max(state.FirstSeq, 1), state.LastSeq+1; low < high; { // none is at or after high
		middle := low + (high-low)/2
		at, found, err := positionFrom(ctx, stream, middle)
		switch {
		case err != nil:
			return last, err
		case found:
			last, low = at, middle+1
		default:
			high = middle
		}
	}
	return last, nil
}
