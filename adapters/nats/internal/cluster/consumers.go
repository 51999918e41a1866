package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// errCopyBehind means that a consumer must be created again.
var errCopyBehind = waiting{errors.New("its server has not copied the stream yet")}

// place describes a consumer in terms that hold in every stream of the same changes.
type place struct {
	Config   server.ConsumerConfig `json:"config"`
	Position message.Position      `json:"position"`
	Unread   bool                  `json:"unread"` // the consumer goes on at the position; otherwise after it

	unchecked bool // this member has asked NATS to create the consumer, and has not accepted its start yet
}

// readPlaces returns the consumers of a stream, except ordered ones, whose clients know their own place.
func readPlaces(ctx context.Context, conn *nats.Conn, stream jetstream.Stream) (places []place, err error) {
	s, err := openSnapshot(ctx, conn, stream.CachedInfo().Config.Name) // no other request shows which messages are pending
	if err != nil {
		return nil, err
	}
	s.close()
	for _, c := range s.consumers {
		if c.Durable == "" && c.AckPolicy == server.AckNone {
			continue
		}
		p, err := placeAt(ctx, stream, firstUnacknowledged(c.ConsumerState))
		if err != nil {
			return nil, fmt.Errorf("consumer %s: %w", c.Name, err)
		}
		p.Config = *c.ConsumerConfig
		places = append(places, p)
	}
	return places, nil
}

// placeAt returns the place of a consumer that goes on at a sequence number.
func placeAt(ctx context.Context, stream jetstream.Stream, sequence uint64) (p place, err error) {
	if p.Position, p.Unread, err = positionFrom(ctx, stream, sequence); err == nil && !p.Unread {
		p.Position, err = lastPosition(ctx, stream)
	}
	return p, err
}

// firstUnacknowledged returns the sequence number from which a consumer must get the messages.
func firstUnacknowledged(state *server.ConsumerState) uint64 {
	first := state.Delivered.Stream + 1
	for sequence := range state.Pending {
		first = min(first, sequence)
	}
	return first
}

// locate returns consumers for an archive of a stream, each at its place.
func locate(ctx context.Context, stream jetstream.Stream, places []place) (consumers []server.SnapshotConsumerState, err error) {
	for _, p := range places {
		next, err := p.sequenceIn(ctx, stream)
		if err != nil {
			return nil, fmt.Errorf("consumer %s: %w", p.Config.Name, err)
		}
		done := server.SequencePair{Consumer: next - 1, Stream: next - 1} // NATS takes a consumer without deliveries for a new one
		consumers = append(consumers, server.SnapshotConsumerState{
			ConsumerConfig: &p.Config, ConsumerState: &server.ConsumerState{Delivered: done, AckFloor: done},
		})
	}
	return consumers, nil
}

// addConsumers adds consumers to a stream that is already in use. NATS moves a consumer only under some deliver policies. If
// another one lacks changes, the log names it and the stream gets a gap.
func addConsumers(ctx context.Context, js jetstream.JetStream, target jetstream.Stream, places []place, debts publisher.Debts, log *slog.Logger) error {
	name, owed := target.CachedInfo().Config.Name, false
	for i := range places {
		p := &places[i]
		lacks, err := addConsumer(ctx, js.Conn(), target, p)
		if err != nil {
			return fmt.Errorf("consumer %s: %w", p.Config.Name, err)
		}
		if owed = owed || lacks; lacks {
			log.Warn("NATS cannot move a consumer with this deliver policy back to its place: it gets a gap, and 'grove nats tail --from ZXID' shows what it has missed",
				"stream", name, "consumer", p.Config.Name, "policy", p.Config.DeliverPolicy, "zxid", fmt.Sprintf("%#x", p.Position.Zxid-1))
		}
	}
	if !owed {
		return nil
	}
	_, err := debts.Add(ctx, js, name, nil)
	return err
}

// addConsumer creates a consumer unless the stream has one with its name, and moves it to its place. One that the stream had
// is only moved back, because another member may rely on its place. Lacks reports whether the consumer stays beyond the
// place.
func addConsumer(ctx context.Context, conn *nats.Conn, target jetstream.Stream, p *place) (lacks bool, err error) {
	next, err := p.sequenceIn(ctx, target)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*jsapi.RequestTimeout)
	defer cancel()
	stream, name := target.CachedInfo().Config.Name, p.Config.Name
	var info server.JSApiConsumerInfoResponse
	err = requestJSON(ctx, conn, fmt.Sprintf(server.JSApiConsumerInfoT, stream, name), nil, &info, &info.ApiResponse)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		p.unchecked = true // the reply may be lost, or name no leader
		info = server.JSApiConsumerInfoResponse{}
		request := server.CreateConsumerRequest{Stream: stream, Config: p.Config, Action: server.ActionCreate}
		err = requestJSON(ctx, conn, fmt.Sprintf(server.JSApiConsumerCreateT, stream)+"."+name, request, &info, &info.ApiResponse)
	}
	switch {
	case err != nil:
		return false, err
	case info.Cluster != nil && info.Cluster.Leader == "": // the answer may claim that nothing has been acknowledged
		return false, errors.New("it has no leader yet, so nobody knows its place")
	}
	at := info.Delivered.Stream + 1
	if info.NumAckPending > 0 {
		at = info.AckFloor.Stream + 1
	}
	if p.unchecked && p.Config.DeliverPolicy == server.DeliverNew && at < next && next <= target.CachedInfo().State.LastSeq {
		// NATS starts it at the end of its leader's copy, and the copy of a server that has just joined may be empty. It would
		// get old changes again. The next attempt owes a gap, which also serves a member that has seen the consumer meanwhile.
		return false, errors.Join(errCopyBehind, target.DeleteConsumer(ctx, name))
	}
	defer func() { p.unchecked = p.unchecked && err != nil }() // the next attempt must still move it forward
	if at == next || at < next && !p.unchecked {
		return false, nil
	}
	_, err = target.ResetConsumerToSequence(ctx, name, next)
	if refusal, ok := errors.AsType[*jetstream.APIError](err); ok && refusal.ErrorCode == jetstream.ErrorCode(server.JSConsumerInvalidResetErr) {
		return at > next, nil
	}
	return false, err
}

// sequenceIn returns the sequence number at which the consumer goes on in a stream, which may have holes.
func (p place) sequenceIn(ctx context.Context, target jetstream.Stream) (uint64, error) {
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
		order := cmp.Or(cmp.Compare(at.Zxid, p.Position.Zxid), cmp.Compare(at.Index, p.Position.Index))
		if found && (order < 0 || order == 0 && !p.Unread) {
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
