package backlog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
)

const (
	blockBytes = 256 << 10 // of the archive, before compression; the server stores one block while the next is built

	usualMessageBytes = 512  // for a guess whether the backlog is larger than the stream
	cutSteps          = 1024 // Fill stores at most about this fraction of the stream's limit in vain
)

// Unfinished is the description of an account's stream until its fill has ended.
const Unfinished = "Grove fills this stream from the change log"

// Fill creates the stream with the backlog. The smaller of c.MaxBytes and config.MaxBytes becomes its limit. An error of
// the JetStream API is a [*jetstream.APIError]. After an error, a stream may remain that is not [restore.Complete].
func Fill(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, c Config) error {
	if c.MaxBytes <= 0 || config.MaxBytes > 0 && config.MaxBytes < c.MaxBytes {
		c.MaxBytes = config.MaxBytes
	}
	if config.MaxBytes = c.MaxBytes; c.Format.MaxPayload == 0 {
		c.Format.MaxPayload = jsapi.MessageLimit(conn, config)
	}
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(jsapi.RequestTimeout))
	if err != nil {
		return err
	}
	b, err := open(ctx, c)
	if err != nil {
		return err
	}
	config.FirstSeq = b.firstSequence
	if err := b.walk(ctx, b.start(), false, func(*record) error { return errNotEmpty }); err == nil {
		_, err = js.CreateStream(ctx, config)
		return err
	} else if !errors.Is(err, errNotEmpty) {
		return err
	}
	at, subjects, err := b.cut(ctx)
	if err != nil {
		return err
	}
	if c.Account != nil {
		config.FirstSeq, subjects = at.sequence+1, min(subjects, c.SubjectBytes) // no reader has the numbers before the cut
		if err := c.Account.Subjects.Acquire(ctx, subjects); err != nil {
			return err
		}
		defer c.Account.Subjects.Release(subjects)
	}
	state, last, err := b.transfer(ctx, conn, config, at)
	if err != nil {
		return err
	}
	switch err := b.eraseLate(ctx, js, config.Name, state.LastSeq); {
	case errors.Is(err, jetstream.ErrMsgNotFound): // the publisher would store the last change again, with its data
		if err := js.DeleteStream(ctx, config.Name); err != nil {
			return err
		}
		return Fill(ctx, conn, config, c)
	case err != nil:
		return fmt.Errorf("remove the old values of private nodes: %w", err)
	}
	if b.floor > 0 && state.FirstSeq == b.start().sequence+1 && !c.NoSnapshots {
		config = publisher.OweSnapshot(config)
	}
	if c.Format.Visibility != message.ShowAll {
		config = eraser.Erased(config, last)
	}
	return restore.Finish(ctx, conn, publisher.WithoutExemption(config, state.NumSubjects, c.SubjectBytes))
}

var errNotEmpty = errors.New("the backlog has a message")

// transfer restores the stream from an archive that a goroutine writes meanwhile. It returns the state of the stream,
// and the zxid of its last message.
func (b *backlog) transfer(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, at place) (jetstream.StreamState, int64, error) {
	var beginTimeout time.Duration
	if b.Account != nil {
		config.Description, beginTimeout = Unfinished, b.Account.BeginTimeout
	}
	var writer sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	in, out := io.Pipe()
	writer.Go(func() { out.CloseWithError(b.writeArchive(ctx, &at, out)) })
	state, err := restore.Transfer(ctx, conn, config, in, beginTimeout)
	cancel()
	in.CloseWithError(err)
	writer.Wait()
	return state, at.zxid, err
}

// cut returns a place before which the stream's limits would drop all messages, and the memory for the subjects after it. It
// reads the backlog once more, so without a limit of subjects it does that only if there are many transactions.
func (b *backlog) cut(ctx context.Context) (at place, subjects int64, err error) {
	if b.SubjectBytes <= 0 && (b.MaxBytes <= 0 || b.end-b.first.Zxid < b.MaxBytes/usualMessageBytes) {
		return b.start(), 0, nil
	}
	// The newest changes of a busy team fill its stream. The second guess uses the bytes that the first has found.
	width := 2 * float64(b.MaxBytes) / usualMessageBytes
	for guess := 0; b.Account != nil && guess < 2 && width > 0 && width < float64(b.end-b.first.Zxid)/2; guess++ {
		from := place{zxid: b.end - int64(width), sequence: b.start().sequence}
		at, subjects, bytes, err := b.cutAfter(ctx, from)
		if errors.Is(err, sdk.ErrCompacted) { // the zxids have jumped over the guess
			break
		} else if err != nil || at != from {
			return at, subjects, err
		}
		width *= 1.5 * float64(b.MaxBytes) / float64(bytes+1)
	}
	at, subjects, _, err = b.cutAfter(ctx, b.start())
	return at, subjects, err
}

// cutAfter works like cut for the messages after a place, and also returns their bytes.
func (b *backlog) cutAfter(ctx context.Context, from place) (_ place, subjectBytes int64, total uint64, err error) {
	type candidate struct {
		place
		before uint64 // the bytes of the messages before it
	}
	candidates, last := []candidate{{place: from}}, from
	limit, subjects := uint64(cmp.Or(b.MaxBytes, math.MaxInt64)), b.newSubjectWindow(from)
	err = b.walk(ctx, from, false, func(r *record) error {
		b.advance(r, from, 0)
		if r.index == 0 && total-candidates[len(candidates)-1].before > limit/cutSteps {
			candidates = append(candidates, candidate{last, total})
		}
		subjects.add(r)
		last, total = r.place, total+r.size()
		for len(candidates) > 1 && total-candidates[1].before > limit {
			candidates = candidates[1:]
		}
		return nil
	})
	if subjects.start().sequence > candidates[0].sequence {
		return subjects.start(), subjects.cost, total, err
	}
	return candidates[0].place, subjects.cost, total, err
}

// writeArchive writes the messages after a place in the format of a stream's snapshot, and advances the place.
func (b *backlog) writeArchive(ctx context.Context, at *place, out io.Writer) error {
	compressed := s2.NewWriter(out, s2.WriterBlockSize(blockBytes), s2.WriterConcurrency(1))
	w := archive.NewWriter(compressed)
	write := func(entry archive.Header, header, body []byte) error {
		entry.HeaderSize, entry.PayloadSize = int64(len(header)), int64(len(body))
		if err := w.WriteHeader(&entry); err != nil {
			return err
		}
		if _, err := w.Write(header); err != nil {
			return err
		}
		_, err := w.Write(body)
		return err
	}
	// The server takes the first sequence number from this state, and all else from the messages.
	state, err := json.Marshal(server.StreamState{FirstSeq: at.sequence + 1, LastSeq: at.sequence})
	if err == nil {
		err = write(archive.Header{Name: "state.json"}, nil, state)
	}
	if err == nil {
		from := *at
		err = b.walk(ctx, from, true, func(r *record) error {
			b.advance(r, from, 50)
			*at = r.place
			return write(archive.Header{Name: r.subject, Timestamp: r.time, Sequence: r.sequence}, r.header, r.body)
		})
	}
	if err == nil {
		err = write(archive.Header{}, nil, nil) // without this end, the server takes the archive for truncated
	}
	if err == nil {
		err = compressed.Close()
	}
	return err
}

// advance notes the progress of a reading that begins at a place and a percentage, and waits while a survey runs.
func (b *backlog) advance(r *record, from place, percent int64) {
	if a := b.Account; a != nil {
		first := max(from.zxid, b.first.Zxid)
		a.Percent.Store(max(a.Percent.Load(), percent+49*max(r.zxid-first, 0)/max(b.end-first, 1)))
	}
	if b.Turn != nil {
		b.Turn.RLock()
		defer b.Turn.RUnlock()
	}
}

// eraseLate purges the data of the nodes that have become private while the stream was filled. It returns
// [jetstream.ErrMsgNotFound] if that has removed the last message.
func (b *backlog) eraseLate(ctx context.Context, js jetstream.JetStream, name string, last uint64) error {
	paths, err := b.readClosings(ctx)
	if err != nil || len(paths) == 0 {
		return err
	}
	stream, err := js.Stream(ctx, name)
	if err == nil {
		err = b.closings.Erase(ctx, stream, b.Format.Prefix, paths)
	}
	if err == nil {
		_, err = stream.GetMsg(ctx, last)
	}
	return err
}
