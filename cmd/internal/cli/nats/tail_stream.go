package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	requestTimeout = 5 * time.Second // of one request about the stream; a NATS cluster that is forming drops requests
	fetchBatch     = 500
	fetchWait      = 2 * time.Second // a consumer that is silent for so long is replaced
)

var errNewConsumer = errors.New("the consumer must be replaced")

// streamReader prints the messages of a stream for --from. It replaces its consumer itself, because an ordered consumer of
// nats.go would go on at the same sequence number in another stream.
type streamReader struct {
	*tail
	js      jetstream.JetStream
	subject string
	place   place
	printed int

	limited    bool             // the user's permissions, or a NATS server before 2.10, allow only a consumer with one filter
	gapSubject string           // of the gaps, if the consumer has them in addition to the selected messages
	stream     jetstream.Stream // nil if limited
	consumer   jetstream.Consumer
	received   uint64 // messages of this consumer
	reconnects uint64 // of the connection, when the consumer was created
}

// printStream prints the stream's messages with the subject, and then those that arrive later.
func (t *tail) printStream(ctx context.Context, conn *nats.Conn, subject string) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	r := &streamReader{tail: t, js: js, subject: subject, place: place{warn: t.warnOfGap}}
	if err := t.conn.AwaitStart(ctx, isForming, func() error { return r.open(ctx) }); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(t.out.Stderr, "reading", t.selected.name, "from stream", r.consumer.CachedInfo().Stream); err != nil {
		return err
	}
	for {
		if err := r.read(ctx); !errors.Is(err, errNewConsumer) {
			return err
		}
		if err := r.reopen(ctx); err != nil {
			return err
		}
	}
}

// isForming reports whether an error is one of those that JetStream gives while its servers form a cluster.
func isForming(err error) bool {
	return isUnavailable(err) || errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrStreamNotFound)
}

// noStreamError says that no stream has a subject.
type noStreamError string

func (e noStreamError) Error() string {
	return fmt.Sprintf("no stream has the subject %s; without --from, the command prints messages as they arrive", string(e))
}

func (noStreamError) Unwrap() error { return jetstream.ErrStreamNotFound }

// reopen replaces the consumer. It tries until it succeeds or the connection ends, and prints the first failure.
func (r *streamReader) reopen(ctx context.Context) error {
	for first := true; ; first = false {
		err := r.open(ctx)
		switch conn := r.js.Conn(); {
		case err == nil || ctx.Err() != nil:
			return err
		case conn.IsClosed():
			return endOf(conn)
		case first:
			_, _ = fmt.Fprintln(r.out.Stderr, "cannot read the stream, trying again:", err)
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

// open finds the stream and creates a consumer, within the command's timeout.
func (r *streamReader) open(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.conn.Timeout)
	defer cancel()
	name, err := findStream(ctx, r.js, r.subject)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return noStreamError(r.subject)
	}
	if err != nil {
		return fmt.Errorf("stream of %s: %w", r.subject, err)
	}
	for err = r.create(ctx, name); err != nil && ctx.Err() == nil; err = r.create(ctx, name) {
		refused := errors.Is(r.js.Conn().LastError(), nats.ErrPermissionViolation) ||
			errors.Is(err, jetstream.ErrConsumerMultipleFilterSubjectsNotSupported)
		if refused && !r.limited {
			r.limited, r.stream, r.gapSubject = true, nil, ""
			_, _ = fmt.Fprintln(r.out.Stderr, "NATS allows only a consumer for", r.subject+": dropped messages and some gaps go unnoticed")
		} else if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	return nil
}

// create creates a consumer at the reader's place. It uses at most half of the timeout, because NATS does not answer a
// request that the user may not send.
func (r *streamReader) create(ctx context.Context, name string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, min(r.conn.Timeout/2, requestTimeout))
	defer cancel()
	r.received, r.reconnects = 0, r.js.Conn().Stats().Reconnects
	config := jetstream.ConsumerConfig{
		FilterSubject: r.subject, DeliverPolicy: jetstream.DeliverByStartSequencePolicy,
		AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: time.Minute,
	}
	var info *jetstream.StreamInfo
	if !r.limited {
		if r.stream, err = r.js.Stream(ctx, name); err != nil {
			return err
		}
		if info = r.stream.CachedInfo(); r.place.sequence == 0 && !info.Created.Equal(r.place.created) {
			r.reportDropped(ctx, r.stream)
		}
		if r.gapSubject = unmatchedGap(info.Config.Subjects, r.subject); r.gapSubject != "" {
			config.FilterSubject, config.FilterSubjects = "", append(r.selected.filters(), r.gapSubject)
		}
	}
	config.OptStartSeq = r.place.begin(info)
	r.consumer, err = r.js.CreateConsumer(ctx, name, config)
	return err
}

// read prints the consumer's messages. It returns nil after the last one of -n, and errNewConsumer if the consumer has
// failed.
func (r *streamReader) read(ctx context.Context) error {
	for r.count == 0 || r.printed < r.count {
		if err := r.readBatch(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *streamReader) readBatch(ctx context.Context) error {
	batch, err := r.consumer.Fetch(fetchBatch, jetstream.FetchMaxWait(fetchWait), jetstream.FetchHeartbeat(fetchWait/2))
	if err != nil {
		return errNewConsumer
	}
	before := r.received
	for r.count == 0 || r.printed < r.count {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case msg := <-batch.Messages():
			if msg == nil {
				return r.endBatch(ctx, batch.Error(), r.received-before < fetchBatch)
			}
			if err := r.handle(msg); err != nil {
				return err
			}
		}
	}
	if r.place.leftOut != 0 {
		_ = r.checkDropped(ctx) // all that was asked for is printed
	}
	return nil
}

// endBatch checks that the consumer has lost nothing. Drained says that it had fewer messages than the batch asked for.
func (r *streamReader) endBatch(ctx context.Context, failure error, drained bool) error {
	if failure != nil || r.js.Conn().Stats().Reconnects != r.reconnects {
		return errNewConsumer
	}
	var end uint64 // of the stream, before the batch
	if r.stream != nil {
		end = r.stream.CachedInfo().State.LastSeq
	}
	if drained && r.place.reachEnd(end) || r.checkDropped(ctx) != nil {
		return errNewConsumer
	}
	return nil
}

// checkDropped asks where the stream begins, and warns if it has dropped unread messages.
func (r *streamReader) checkDropped(ctx context.Context) error {
	if r.stream == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	info, err := r.stream.Info(ctx)
	if err == nil {
		r.place.checkDropped(info.State.FirstSeq)
	}
	return err
}

// handle prints a message if it is new, and not before the zxid of --from.
func (r *streamReader) handle(msg jetstream.Msg) error {
	about, err := msg.Metadata()
	if r.received++; err != nil || about.Sequence.Consumer != r.received { // one was lost on the way
		return errNewConsumer
	}
	isNew, restart := r.place.admit(about.Sequence.Stream, msg.Subject(), msg.Headers())
	switch m, ours := markOf(msg.Subject(), msg.Headers()); {
	case restart:
		return errNewConsumer
	case !isNew || ours && m.zxid < r.from:
		return nil
	case msg.Subject() == r.gapSubject:
		r.printGap(msg.Headers())
		return nil
	case !r.selected.matches(msg.Subject()):
		return nil
	}
	r.printed++
	return r.print(msg.Subject(), msg.Headers(), msg.Data())
}
