package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

const (
	gapKey = "grove-nats.gap" // in the metadata of the libraries' consumers; its value names a gap that no process has handled

	pullTime  = 100 * time.Millisecond // the longest wait of a pull
	pullBytes = 1 << 20                // of one pull, beyond the largest message
)

// errNoConsumer means that the subscriber has no consumer of that name, or none any more.
var errNoConsumer = errors.New("there is no consumer")

// consumer sends the requests for a consumer.
type consumer struct {
	Source
	stream, name string
}

// stored is a message of the stream.
type stored struct {
	sequence uint64
	header   nats.Header
	data     []byte
	time     time.Time

	deliveries int    // of this message
	delivery   uint64 // the consumer's count of all deliveries
}

// info returns the consumer's state, or errNoConsumer. The libraries could use only one kind of consumer.
func (c consumer) info(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	if c.Conn == nil {
		return nil, errNoConsumer
	}
	info, err := jsapi.ConsumerInfo(ctx, c.Conn, c.stream, c.name)
	switch {
	case errors.Is(err, jetstream.ErrConsumerNotFound), errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, errNoConsumer
	case err != nil:
		return nil, err
	case info.Config.Durable == "" || info.Config.DeliverSubject != "" || info.Config.AckPolicy != jetstream.AckExplicitPolicy || info.Config.HeadersOnly:
		return nil, errUnsuitable
	case c.OnlyOfLibraries && !isOfLibrary(info):
		return nil, errUnsuitable
	}
	return info, nil
}

func isOfLibrary(info *jetstream.ConsumerInfo) bool {
	_, found := info.Config.Metadata[gapKey]
	return found
}

var errUnsuitable = fmt.Errorf("%w that a library of Grove can have used", errNoConsumer)

// ask sends a request to JetStream, and decodes the reply.
func (c consumer) ask(ctx context.Context, subject string, request, reply any) error {
	var body []byte
	if request != nil {
		body, _ = json.Marshal(request) // cannot fail
	}
	msg, err := c.Conn.RequestWithContext(ctx, jetstream.DefaultAPIPrefix+subject, body)
	if err != nil {
		return err
	}
	var refusal struct{ Error *jetstream.APIError }
	if err := json.Unmarshal(msg.Data, &refusal); err != nil {
		return err
	}
	if refusal.Error != nil {
		return refusal.Error
	}
	return json.Unmarshal(msg.Data, reply)
}

// update sets the consumer's filters, and the mark of the gap that it owes.
func (c consumer) update(ctx context.Context, config jetstream.ConsumerConfig, filters []string, mark string) error {
	if config.Metadata == nil {
		config.Metadata = map[string]string{}
	}
	config.Metadata[gapKey] = mark
	config.FilterSubject, config.FilterSubjects = "", filters
	request := map[string]any{"stream_name": c.stream, "config": config, "action": "update"}
	return c.ask(ctx, "CONSUMER.CREATE."+c.stream+"."+c.name, request, new(struct{}))
}

func (c consumer) delete(ctx context.Context) error {
	err := c.ask(ctx, "CONSUMER.DELETE."+c.stream+"."+c.name, nil, new(struct{}))
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil
	}
	return err
}

func (c consumer) streamInfo(ctx context.Context) (info *jetstream.StreamInfo, err error) {
	err = c.ask(ctx, "STREAM.INFO."+c.stream, nil, &info)
	return info, err
}

// find returns the first message from a sequence number on that matches a filter, or nil. It asks the stream's leader,
// because a replica may be behind.
func (c consumer) find(ctx context.Context, from uint64, filter string) (*stored, error) {
	var reply server.JSApiMsgGetResponse
	err := c.ask(ctx, "STREAM.MSG.GET."+c.stream, server.JSApiMsgGetRequest{Seq: from, NextFor: filter}, &reply)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &stored{sequence: reply.Message.Sequence, header: message.ParseHeader(reply.Message.Header)}, nil
}

// pull returns up to count messages that JetStream can deliver now, in the order of the stream.
func (c consumer) pull(ctx context.Context, count int) (all []stored, err error) {
	inbox, err := c.Conn.SubscribeSync(c.Conn.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { _ = inbox.Unsubscribe() }() // it fails only if the connection is closed
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d,"max_bytes":%d}`, count, pullTime, c.Conn.MaxPayload()+pullBytes)
	err = c.Conn.PublishRequest(jetstream.DefaultAPIPrefix+"CONSUMER.MSG.NEXT."+c.stream+"."+c.name, inbox.Subject, request)
	if err != nil {
		return nil, err
	}
	for due := count; len(all) < due; {
		msg, err := inbox.NextMsgWithContext(ctx)
		if err != nil {
			return nil, err
		}
		meta, err := msg.Metadata()
		if err != nil { // a status ends the pull, but in a NATS cluster it overtakes the messages, which wait for Raft
			unsent, err := strconv.Atoi(msg.Header.Get(server.JSPullRequestPendingMsgs))
			if err != nil {
				break
			}
			due = count - unsent
			continue
		}
		all = append(all, stored{meta.Sequence.Stream, msg.Header, msg.Data, meta.Timestamp, int(meta.NumDelivered), meta.Sequence.Consumer})
	}
	return sorted(all), nil
}

func sorted(all []stored) []stored {
	slices.SortFunc(all, func(a, b stored) int { return cmp.Compare(a.sequence, b.sequence) })
	return slices.CompactFunc(all, func(a, b stored) bool { return a.sequence == b.sequence })
}

// The answers to a message.
const (
	acknowledge = "+ACK"
	keep        = "+WPI"
	giveBack    = "-NAK"
)

// answer answers some messages, and waits until JetStream has confirmed the last answer.
func (c consumer) answer(ctx context.Context, word string, delivery uint64, messages []entry) (err error) {
	for i := 0; i < len(messages) && err == nil; i++ {
		subject := fmt.Sprintf("$JS.ACK.%s.%s.1.%d.%d.0.0", c.stream, c.name, messages[i].Sequence, delivery)
		if i < len(messages)-1 {
			err = c.Conn.Publish(subject, []byte(word))
		} else {
			_, err = c.Conn.RequestWithContext(ctx, subject, []byte(word))
		}
	}
	return err
}
