package publisher

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A reader that comes from another stream can start beyond the end, and NATS moves no consumer below its start. An ordered
// consumer tries that number again after every error of JetStream. So the publisher steps in:
//
//   - It replaces a durable consumer or a push consumer with one that starts at a gap.
//   - It deletes any other consumer, and listens for the pull request of an ordered reader's next one. A temporary consumer
//     delivers a gap to that request's inbox. After another deletion, the reader resumes at the number after that gap.
//   - If no gap can reach the reader, it answers that request with a plain message, which nats.go returns as an error.

const refusal = "this consumer starts beyond the end of the stream: start again without its sequence number"

// rewindDescription marks the temporary consumer.
const rewindDescription = "Grove delivers a gap to an ordered consumer"

// awaitsPull reports whether a new ordered consumer beyond the end has yet to send the pull request that rewind answers.
// One that comes again in spite of its gap waits too, or it would fill the stream with gaps.
func (f *follower) awaitsPull(c *jetstream.ConsumerInfo) bool {
	return c.Config.OptStartSeq > f.laggards.last+1 && isOrdered(c.Config) && c.Config.DeliverSubject == "" &&
		time.Since(c.Created) < refillDelay && (f.resumed.inboxes.of(c.Name).reply == "" || f.told[readerOf(c.Name)])
}

// rewind brings the reader of a consumer back to the end of the stream, or gives it an error. It returns only the errors of
// publishing, because a client can cause the others.
func (f *follower) rewind(ctx context.Context, c *jetstream.ConsumerInfo) error {
	t, in := f.laggards.target, inbox{}
	log := f.Log.With("consumer", c.Name, "start", c.Config.OptStartSeq, "end", f.laggards.last)
	if isOrdered(c.Config) {
		in = f.resumed.inboxes.of(c.Name)
		f.resumed.inboxes.forget(c.Name)
	} else if isOutdated(ctx, t, c) {
		return nil
	}
	subject, hearsGaps := message.GapSubjectOf(f.Format.Prefix, jsapi.Filters(c.Config))
	replaceable := c.Config.Durable != "" || c.Config.DeliverSubject != ""
	deliverTo := in.deliverSubject(f.Login != nil)
	if in.reply != "" && (!hearsGaps || deliverTo == "") {
		f.noteTold(c)
		err := errors.Join(t.Conn.Publish(in.reply, []byte(refusal)), deleteConsumer(ctx, t, c.Name))
		log.Warn("a NATS consumer starts beyond the end of the stream, and no gap can reach it", "error", err)
		return nil
	}
	if !hearsGaps || !replaceable && deliverTo == "" {
		err := errors.Join(f.resumed.inboxes.listen(t, f.resumed.wakeFor), deleteConsumer(ctx, t, c.Name))
		log.Warn("a NATS consumer starts beyond the end of the stream, and is deleted", "error", err)
		return nil
	}
	if err := f.awaitStored(ctx); err != nil { // only the start of a batch can be quiet
		return err
	}
	names := []string{c.Name}
	if !replaceable { // nats.go checks the count at the end of the temporary consumer's name
		names = append(names, rand.Text()+"_"+strings.TrimPrefix(c.Name, readerOf(c.Name)))
	}
	err := f.storeGapFor(ctx, subject, names...)
	if err != nil {
		return err
	}
	f.noteTold(c)
	if replaceable {
		err = replaceConsumer(ctx, t, c, f.laggards.last)
	} else {
		err = errors.Join(deliverOne(ctx, t, c, f.laggards.last, names[1], deliverTo), deleteConsumer(ctx, t, c.Name))
	}
	log.Warn("a NATS consumer starts beyond the end of the stream, and is moved to a gap", "error", err)
	return nil
}

// isOutdated reports whether a client has deleted a consumer, or declared it again with another start.
func isOutdated(ctx context.Context, t Target, c *jetstream.ConsumerInfo) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(t))
	defer cancel()
	now, err := jsapi.ConsumerInfo(ctx, t.Conn, c.Stream, c.Name)
	return errors.Is(err, jetstream.ErrConsumerNotFound) || err == nil && now.Config.OptStartSeq != c.Config.OptStartSeq
}

// replaceConsumer creates a consumer again with another start.
func replaceConsumer(ctx context.Context, t Target, c *jetstream.ConsumerInfo, start uint64) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	config := c.Config
	config.Name, config.OptStartSeq = c.Name, start
	err := t.Stream.DeleteConsumer(ctx, c.Name)
	if err != nil {
		return err
	}
	if config.DeliverSubject == "" {
		_, err = t.Stream.CreateConsumer(ctx, config)
	} else {
		_, err = t.Stream.CreatePushConsumer(ctx, config)
	}
	return err
}

// deliverOne sends one message of the stream to the inbox of an ordered consumer. Only JetStream can give a message its
// sequence number, so a temporary consumer with this name sends it.
func deliverOne(ctx context.Context, t Target, c *jetstream.ConsumerInfo, sequence uint64, name, deliverTo string) error {
	delivered, err := t.Conn.SubscribeSync(deliverTo)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, answerTimeout(t))
	defer cancel()
	_, err = t.Stream.CreatePushConsumer(waiting, jetstream.ConsumerConfig{
		Name: name, Description: rewindDescription, DeliverSubject: deliverTo, HeadersOnly: c.Config.HeadersOnly,
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: sequence,
		AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, MemoryStorage: true, Replicas: 1,
	})
	if err == nil {
		_, err = delivered.NextMsgWithContext(waiting)
	}
	return errors.Join(err, deleteConsumer(ctx, t, name), delivered.Unsubscribe())
}

// deleteConsumer deletes a consumer, unless it is gone.
func deleteConsumer(ctx context.Context, t Target, name string) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	err := t.Stream.DeleteConsumer(ctx, name)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil
	}
	return err
}
