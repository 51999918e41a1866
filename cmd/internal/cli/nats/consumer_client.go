package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

// consumerClient sends the requests consumer.list, consumer.remove and consumer.seek.
type consumerClient struct {
	conn    *nats.Conn
	service string // the prefix of their subjects
	flags   *cli.Connection
}

// consumerSelection is the body of those requests. An empty field selects all.
type consumerSelection struct {
	Stream        *int64 `json:"stream,omitempty"`
	Name          string `json:"name,omitempty"`
	ID            int64  `json:"id,omitempty"`            // of a subscription
	Subscriptions bool   `json:"subscriptions,omitempty"` // no JetStream consumers
}

// consumerList is the reply to consumer.list.
type consumerList struct {
	Consumers []listedConsumer `json:"consumers"`
	Note      string           `json:"note"`      // why consumers are missing
	DeleteIn  string           `json:"delete_in"` // the name of the stream, for a client without an account

	MissingReplicas map[string]int `json:"missing_replicas"` // by server
}

// incomplete returns an error if consumers are missing.
func (l consumerList) incomplete() error {
	if l.Note == "" {
		return nil
	}
	return errors.New(l.Note)
}

// listedConsumer describes a subscription or a JetStream consumer.
type listedConsumer struct {
	Stream       int64  `json:"stream,omitempty"` // 0 for the shared one
	Owner        string `json:"owner,omitempty"`
	Name         string `json:"name"`
	Durable      bool   `json:"durable"`
	Pending      uint64 `json:"pending"`
	AckPending   int    `json:"ack_pending"`
	Redelivered  int    `json:"redelivered"`
	State        string `json:"state,omitempty"`
	MissedAt     int64  `json:"missed_at,omitempty"`
	LastDelivery int64  `json:"last_delivery,omitempty"`

	// Only a subscription has these.
	ID         int64    `json:"id,omitempty"`
	Paths      []string `json:"paths,omitempty"`
	Limit      []string `json:"limit,omitempty"`
	Pool       bool     `json:"pool,omitempty"`
	Zxid       int64    `json:"zxid,omitempty"`
	Deliveries int      `json:"deliveries,omitempty"`
	OldestPath string   `json:"oldest_path,omitempty"`
}

// streamID returns the value of --stream that selects the consumer's stream, or that of --id for a subscription.
func (c listedConsumer) streamID() string {
	if c.ID != 0 {
		return idPrefix + strconv.FormatInt(c.ID, 10)
	}
	if c.Stream == 0 {
		return sharedStream
	}
	return strconv.FormatInt(c.Stream, 10)
}

func (c consumerClient) list(ctx context.Context, which consumerSelection) (list consumerList, err error) {
	starting := func(err error) bool { return errors.Is(err, nats.ErrNoResponders) }
	err = c.flags.AwaitStart(ctx, starting, func() error { return c.request(ctx, "list", which, &list) })
	return list, err
}

// remove deletes a subscription or a consumer. It asks Grove, or JetStream if it gets the name of a consumer's stream.
func (c consumerClient) remove(ctx context.Context, consumer listedConsumer, stream string) (err error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	defer func() {
		if isUnanswered(err) {
			c.flags.NoteUnanswered()
		}
	}()
	if consumer.ID != 0 {
		return c.request(ctx, "remove", consumerSelection{ID: consumer.ID}, new(struct{}))
	}
	if stream == "" {
		return c.request(ctx, "remove", consumerSelection{Stream: &consumer.Stream, Name: consumer.Name}, new(struct{}))
	}
	js, err := jetstream.New(c.conn)
	if err != nil {
		return err
	}
	return js.DeleteConsumer(ctx, stream, consumer.Name)
}

// isUnanswered reports whether a request has got no answer from NATS, or Grove has got none from JetStream.
func isUnanswered(err error) bool {
	reply, replied := errors.AsType[serviceError](err)
	if replied {
		return reply.code == strconv.Itoa(int(sdk.CodeConnectionLoss))
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, nats.ErrConnectionClosed)
}

// serviceError holds the headers of an error that Grove's service has sent.
type serviceError struct{ code, text string }

func (e serviceError) Error() string { return e.text }

func (c consumerClient) request(ctx context.Context, verb string, request, reply any) error {
	body, _ := json.Marshal(request) // cannot fail
	msg, err := c.conn.RequestWithContext(ctx, c.service+".consumer."+verb, body)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return fmt.Errorf("%w: --service must be the server's nats.service", err)
	case err != nil:
		return err
	case msg.Header.Get(micro.ErrorHeader) != "":
		return serviceError{msg.Header.Get(micro.ErrorCodeHeader), msg.Header.Get(micro.ErrorHeader)}
	}
	return json.Unmarshal(msg.Data, reply)
}
