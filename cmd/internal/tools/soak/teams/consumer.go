package teams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/system/sleep"
)

const (
	streamName   = "GROVE"
	consumerName = "worker" // in all streams

	// pullTime bounds a pull, a request and the wait for an acknowledgement. NATS loses those during an election.
	pullTime = 2 * time.Second
)

// consumer reads the writes of one writer from a durable consumer in a stream of its team. It must get each acknowledged
// write in order, or a gap. Only its goroutine uses the fields.
type consumer struct {
	user
	of *writer

	account   int   // whose stream it reads; see team.account
	reached   int64 // the highest number that it has got
	excused   bool  // it may lack the writes before the next one
	confirmed place // of the last write whose acknowledgement NATS has confirmed

	deliveries [2]string // the reply subjects of the last two messages, which have their counts and sequence numbers
}

// place orders the changes. A write with Keeper's operations can have two.
type place struct{ zxid, index int64 }

// placeOf returns the zero place for a message without one.
func placeOf(header nats.Header) (p place) {
	p.zxid, _ = strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64)
	p.index, _ = strconv.ParseInt(header.Get("Grove-Idx"), 10, 64)
	return p
}

func (p place) isAfter(other place) bool { return cmp.Or(p.zxid-other.zxid, p.index-other.index) > 0 }

// use reads until the connection fails or nothing comes. The next connection has the team's latest token.
func (c *consumer) use(ctx context.Context, opened conn) error {
	nc := opened.(*natsConn)
	c.enter(nc.account)
	var durable jetstream.Consumer
	var err error
	for heard := time.Now(); ctx.Err() == nil && !nc.IsClosed() && time.Since(heard) < callTimeout; {
		if durable == nil {
			durable, err = c.declare(ctx, nc.Conn)
		} else if err = c.pull(ctx, durable); err == nil {
			heard = time.Now()
		}
		if err != nil {
			durable = nil // a restore may have taken it
			sleep.For(ctx, silenceTick)
		}
	}
	return err
}

// enter starts over if the team has a new account, whose stream begins where the change log does.
func (c *consumer) enter(account int) {
	if account != c.account {
		c.account, c.reached, c.excused, c.confirmed = account, 0, true, place{}
	}
}

// declare returns the durable consumer, and creates it if it is missing. One that NATS has lost then repeats the stream,
// which see reports. The filters also ask for values that the team may not read.
func (c *consumer) declare(ctx context.Context, nc *nats.Conn) (jetstream.Consumer, error) {
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(pullTime))
	if err != nil {
		return nil, err
	}
	durable, err := js.Consumer(ctx, streamName, consumerName)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		durable, err = js.CreateConsumer(ctx, streamName, jetstream.ConsumerConfig{
			Durable: consumerName, AckWait: pullTime, MaxAckPending: 1,
			FilterSubjects: []string{subjectOf(inEverySpace(c.of.path)), subjectOf(PrivateNode), "grove.gap"},
		})
	}
	if err != nil {
		return nil, fmt.Errorf("declare the consumer: %w", err)
	}
	return durable, nil
}

// pull judges and acknowledges one message.
func (c *consumer) pull(ctx context.Context, durable jetstream.Consumer) error {
	msg, err := durable.Next(jetstream.FetchMaxWait(pullTime))
	if err != nil {
		return fmt.Errorf("pull after write %d of %d: %w", c.reached, c.of.acknowledged.Load(), err)
	}
	c.deliveries = [2]string{c.deliveries[1], msg.Reply()}
	at := c.see(msg.Headers(), msg.Data())
	ctx, cancel := context.WithTimeout(ctx, pullTime)
	defer cancel()
	if err := msg.DoubleAck(ctx); err != nil {
		return fmt.Errorf("acknowledge: %w", err)
	}
	if at.isAfter(c.confirmed) {
		c.confirmed = at
	}
	return nil
}

// see judges a message. It returns the place of a write, and the zero place for any other message.
func (c *consumer) see(header nats.Header, data []byte) place {
	kind, got := header.Get("Grove-Kind"), decode(data)
	if kind == "gap" {
		if c.reached > 0 {
			c.team.all.Gaps.Add(1)
		}
		c.excused = true
		return place{}
	}
	path := header.Get("Grove-Path")
	own := path == c.of.path && (len(data) == 0 || got.Team == c.team.name)
	c.note(Privacy, own, "got %q of %s", data, path)
	if !own || kind != "created" && kind != "changed" {
		return place{}
	}
	at := placeOf(header)
	c.note(Places, at.isAfter(c.confirmed), "got write %d at %v after it had acknowledged %v: %v",
		got.Number, at, c.confirmed, c.deliveries)
	if got.Number <= c.reached { // NATS repeats a message, or a write without an answer was applied late
		return at
	}
	lacks := c.of.acknowledgedBetween(c.reached, got.Number)
	c.note(Streams, c.excused || len(lacks) == 0, "got write %d at %v, but neither the writes %v nor a gap: %v",
		got.Number, at, lacks, c.deliveries)
	c.reached, c.excused = got.Number, false
	if c.reached >= c.of.acknowledged.Load() {
		c.successes.Add(1)
	}
	return at
}
