package jsapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// How long the NATS server may take to answer.
const (
	RequestTimeout = 5 * time.Second // a request about a stream
	PublishTimeout = 5 * time.Second // a published message
)

// The delay between attempts starts at MinRetryDelay, and doubles up to MaxRetryDelay.
const (
	MinRetryDelay = 20 * time.Millisecond
	MaxRetryDelay = 2 * time.Second
)

// ErrUnusable marks the errors that a retry cannot fix: an operator must change the stream or the bucket.
var ErrUnusable = errors.New("stream cannot be used")

// errCodeWrongLastID means that the stream's last message does not have the expected id.
const errCodeWrongLastID jetstream.ErrorCode = 10070

// IsConflict reports whether the server has rejected a message because it expected another last message.
func IsConflict(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && (api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence ||
		api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant || api.ErrorCode == errCodeWrongLastID)
}

// StreamInfo asks the server for the current state of a stream, and waits at most RequestTimeout.
func StreamInfo(ctx context.Context, stream jetstream.Stream, options ...jetstream.StreamInfoOpt) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	info, err := stream.Info(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("stream: %w", err)
	}
	return info, nil
}

// MessageLimit returns the largest size of a message's headers and body: the smaller of the server's max_payload and the
// stream's max_msg_size.
func MessageLimit(conn *nats.Conn, config jetstream.StreamConfig) int {
	limit := int(conn.MaxPayload())
	if config.MaxMsgSize > 0 {
		limit = min(limit, int(config.MaxMsgSize))
	}
	return limit
}

// RefreshMessageLimit reads the limit again, because an operator may have raised it. It returns the previous limit if the
// server does not answer.
func RefreshMessageLimit(ctx context.Context, conn *nats.Conn, stream jetstream.Stream, previous int) int {
	info, err := StreamInfo(ctx, stream)
	if err != nil {
		return previous
	}
	return MessageLimit(conn, info.Config)
}

// ConsumerInfo returns the state of a consumer of any kind. Package jetstream has one call for pull and one for push.
func ConsumerInfo(ctx context.Context, conn *nats.Conn, stream, consumer string) (*jetstream.ConsumerInfo, error) {
	msg, err := conn.RequestWithContext(ctx, jetstream.DefaultAPIPrefix+"CONSUMER.INFO."+stream+"."+consumer, nil)
	if err != nil {
		return nil, err
	}
	var reply struct {
		jetstream.ConsumerInfo
		Error *jetstream.APIError
	}
	switch err := json.Unmarshal(msg.Data, &reply); {
	case err != nil:
		return nil, err
	case reply.Error != nil:
		return nil, reply.Error
	case reply.Cluster != nil && reply.Cluster.Name != "" && reply.Cluster.Leader == "":
		return nil, errors.New("the consumer has no leader")
	}
	return &reply.ConsumerInfo, nil
}

// Filters returns the filters of a consumer, at least one.
func Filters(c jetstream.ConsumerConfig) []string {
	if len(c.FilterSubjects) > 0 {
		return c.FilterSubjects
	}
	return []string{cmp.Or(c.FilterSubject, ">")}
}
