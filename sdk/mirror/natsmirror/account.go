package natsmirror

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

const (
	pollTime   = 500 * time.Millisecond // the least time from a request that has brought nothing to the next one
	resumeTime = 15 * time.Second       // for which a copy repeats a failed request before it starts again
)

// followRequest is the body of a request to follow.
type followRequest struct {
	After  string `json:"after"`
	Path   string `json:"path"`
	Rights string `json:"rights"`
	WaitMS int64  `json:"wait_ms"`
}

// followReply is the reply to a followRequest.
type followReply struct {
	refusal
	After    string
	Current  bool
	Messages []struct {
		Headers map[string]string
		Body    string
		Binary  []byte `json:"body_base64"`
	}
}

// followAccount sends the changes that an account may read after the snapshot, until some may be missing.
func (s *subtree) followAccount(ctx context.Context, conn *nats.Conn, subject string) error {
	request := *s.start.Follow
	request.WaitMS = batchTime.Milliseconds()
	for {
		began := time.Now()
		reply, err := askAnyMember(ctx, conn, subject, request)
		if err != nil {
			return err
		}
		for _, msg := range reply.Messages {
			header := nats.Header{}
			for key, value := range msg.Headers {
				header.Set(key, value)
			}
			if err := s.hold(header, append(msg.Binary, msg.Body...)); err != nil {
				return err
			}
		}
		request.After, s.open = reply.After, 0
		if zxid, _, inside := strings.Cut(reply.After, "-"); inside {
			s.open, _ = strconv.ParseInt(zxid, 10, 64)
		}
		if err := s.release(began, reply.Current); err != nil {
			return err
		}
		if len(reply.Messages) == 0 {
			await(ctx, time.After(pollTime-time.Since(began))) // the server answers at once while many requests of the login wait
		}
	}
}

// askAnyMember repeats a request while the connection moves to another member, or while that member catches up.
func askAnyMember(ctx context.Context, conn *nats.Conn, subject string, request followRequest) (followReply, error) {
	for began := time.Now(); ; await(ctx, time.After(pollTime)) {
		reply, err := ask[followReply](ctx, conn, subject, request)
		temporary := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrDisconnected) || errors.Is(err, sdk.CodeConnectionLoss)
		if !temporary || ctx.Err() != nil || time.Since(began) > resumeTime {
			return reply, err
		}
	}
}

// await waits for a timer, or until ctx ends.
func await(ctx context.Context, timer <-chan time.Time) {
	select {
	case <-timer:
	case <-ctx.Done():
	}
}
