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
// If the target does not have that change, it returns the number of the next one.
func translateSequence(ctx context.Context, source, target jetstream.Stream, sequence uint64) (uint64, error) {
	state := source.CachedInfo().State
	caughtUp := state.Msgs == 0 || sequence > state.LastSeq // the consumer has read everything
	if caughtUp {
		sequence = state.LastSeq
	}
	want := message.Position{}
	if state.Msgs > 0 {
		msg, err := source.GetMsg(ctx, max(sequence, state.FirstSeq))
		if err != nil {
			return 0, err
		}
		if want, err = message.PositionOf(msg.Header); err != nil {
			return 0, err
		}
	}
	info, err := target.Info(ctx)
	if err != nil {
		return 0, err
	}
	low, high := max(info.State.FirstSeq, 1), info.State.LastSeq+1
	for low < high { // the messages before low are earlier than the change, those from high on are not
		middle := low + (high-low)/2
		msg, err := target.GetMsg(ctx, middle)
		if err != nil {
			return 0, err
		}
		at, err := message.PositionOf(msg.Header)
		if err != nil {
			return 0, err
		}
		order := cmp.Or(cmp.Compare(at.Zxid, want.Zxid), cmp.Compare(at.Index, want.Index))
		if order < 0 || order == 0 && caughtUp {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, nil
}
