package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

const (
	parallelReads = 8   // the messages that are requested at the same time; each may be large
	maxRange      = 512 // the messages that are read before they are examined
)

// errBehind means that another publisher has added a message since this one read the stream's end.
var errBehind = errors.New("another server publishes to the stream, too")

// tail describes the end of a stream.
type tail struct {
	position message.Position // of the last signed message; zero if there is none
	id       string           // of that message
	last     uint64           // the sequence number of the last message, signed or foreign
	foreign  uint64           // the number of foreign messages after the last signed one
	removed  uint64           // the number of messages directly after the last signed one that were purged or lost
}

// tailReader reads the end of a stream, and tells signed messages from foreign ones.
type tailReader struct {
	stream       jetstream.Stream
	signer       message.Signer
	foundForeign func(n, last uint64) // is told that the stream ends with n foreign messages, at the sequence number last
}

// slot describes what the stream holds at one sequence number.
type slot struct {
	exists, signed bool
	position       message.Position // of a signed message
	id             string
}

// findTail returns the end of the stream. It reads backwards from the last message to the last signed one. If there is none,
// the position is zero, so the publisher repeats what the change log still has rather than skip it.
//
// A stream that has lost messages usually ends at a lower sequence number. A stream from which messages were removed keeps
// its last sequence number, and so shows how many are missing. Those that follow a foreign message count as foreign too.
func (r tailReader) findTail(ctx context.Context) (tail, error) {
	info, err := jsapi.StreamInfo(ctx, r.stream)
	if err != nil {
		return tail{}, err
	}
	t := tail{last: info.State.LastSeq}
	high, err := r.lastStored(ctx, info.State)
	if err != nil {
		return tail{}, err
	}
	t.removed = t.last - high
	for width := uint64(1); info.State.Msgs > 0 && high >= info.State.FirstSeq && high > 0; width = min(8*width, maxRange) {
		low := max(info.State.FirstSeq, high-min(high, width)+1)
		slots, err := r.readRange(ctx, low, high)
		if err != nil {
			return tail{}, err
		}
		for _, s := range slices.Backward(slots) {
			switch {
			case s.signed:
				t.position, t.id = s.position, s.id
				r.foundForeign(t.foreign, t.last)
				return t, nil
			case s.exists:
				t.foreign, t.removed = t.foreign+1, 0
			default:
				t.removed++
			}
		}
		high = low - 1
	}
	t.removed += high - min(high, max(info.Config.FirstSeq, 1)-1) // those before the first message
	r.foundForeign(t.foreign, t.last)
	return t, nil
}

// lastStored returns the sequence number before the deleted messages that end the stream. That saves reading each of them.
func (r tailReader) lastStored(ctx context.Context, state jetstream.StreamState) (uint64, error) {
	last := state.LastSeq
	if state.Msgs == 0 || state.NumDeleted == 0 {
		return last, nil
	}
	if s, err := r.read(ctx, last); err != nil || s.exists {
		return last, err
	}
	info, err := jsapi.StreamInfo(ctx, r.stream, jetstream.WithDeletedDetails(true))
	if err != nil {
		return 0, err
	}
	slices.Sort(info.State.Deleted)
	for _, sequence := range slices.Backward(info.State.Deleted) {
		if sequence == last {
			last--
		}
	}
	return last, nil
}

// skipForeign returns the sequence number of the stream's last message, which was last before. It returns errBehind unless
// all newer messages are foreign. It reads the very newest ones one by one, which leaves little time for another to arrive
// before the publisher sends.
func (r tailReader) skipForeign(ctx context.Context, last uint64) (uint64, error) {
	info, err := jsapi.StreamInfo(ctx, r.stream)
	if err != nil {
		return 0, err
	}
	end, foreign := info.State.LastSeq, uint64(0)
	if end < last {
		return 0, fmt.Errorf("the stream has lost messages: it ends with number %d, and had number %d before", end, last)
	}
	for low := max(last+1, info.State.FirstSeq); low <= end; low += maxRange {
		slots, err := r.readRange(ctx, low, min(end, low+maxRange-1))
		if err != nil {
			return 0, err
		}
		for _, s := range slots {
			if s.signed {
				return 0, errBehind
			}
			if s.exists {
				foreign++
			}
		}
	}
	for range maxRange {
		next, err := r.read(ctx, end+1)
		if err != nil {
			return 0, err
		}
		if next.signed {
			return 0, errBehind
		}
		if !next.exists {
			break
		}
		end++
		foreign++
	}
	if foreign > 0 {
		r.foundForeign(foreign, end)
	}
	return end, nil
}

// readRange reads the sequence numbers from low to high.
func (r tailReader) readRange(ctx context.Context, low, high uint64) ([]slot, error) {
	reading, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	slots := make([]slot, high-low+1)
	var readers sync.WaitGroup
	for first := range min(parallelReads, high-low+1) {
		readers.Go(func() {
			for i := first; i < uint64(len(slots)) && reading.Err() == nil; i += parallelReads {
				var err error
				if slots[i], err = r.read(reading, low+i); err != nil {
					stop(err)
				}
			}
		})
	}
	readers.Wait()
	if reading.Err() != nil {
		return nil, context.Cause(reading)
	}
	return slots, r.confirmDeleted(ctx, low, slots)
}

// read reads one message. It asks by sequence number and never for "the last message", because a replica that is behind has
// another last message, but never another message at the same number.
func (r tailReader) read(ctx context.Context, sequence uint64) (slot, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	msg, err := r.stream.GetMsg(ctx, sequence)
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return slot{}, nil
	case err != nil:
		return slot{}, fmt.Errorf("message %d of the stream: %w", sequence, err)
	}
	position, signed := r.signer.Verify(sequence, msg.Header)
	return slot{exists: true, signed: signed, position: position, id: msg.Header.Get(message.HeaderID)}, nil
}

// confirmDeleted checks that the messages that were not found are deleted, and not just missing at a replica that is behind.
func (r tailReader) confirmDeleted(ctx context.Context, low uint64, slots []slot) error {
	if !slices.ContainsFunc(slots, func(s slot) bool { return !s.exists }) {
		return nil
	}
	info, err := jsapi.StreamInfo(ctx, r.stream, jetstream.WithDeletedDetails(true))
	if err != nil {
		return err
	}
	slices.Sort(info.State.Deleted)
	for i, s := range slots {
		sequence := low + uint64(i)
		if _, deleted := slices.BinarySearch(info.State.Deleted, sequence); !s.exists && sequence >= info.State.FirstSeq && !deleted {
			return fmt.Errorf("message %d of the stream: %w", sequence, jetstream.ErrMsgNotFound)
		}
	}
	return nil
}
