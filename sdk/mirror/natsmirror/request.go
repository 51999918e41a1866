package natsmirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

const (
	defaultService = "grove-service"
	timeout        = 3 * time.Second // of a request, beyond the time for which it asks the server to wait
)

// The pause after a failed request doubles from the first to the longest.
const firstPause, longestPause = 20 * time.Millisecond, 500 * time.Millisecond

var errDisconnected = errors.New("the connection to NATS is interrupted")

// refusal is the part of a reply that can hold an error.
type refusal struct {
	Error *struct {
		Code sdk.Code
		Text string
	}
}

func (r refusal) err() error {
	if r.Error == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.Error.Text, r.Error.Code)
}

type reply interface{ err() error }

// A requester is [nats.Conn.RequestWithContext], or works like it.
type requester func(ctx context.Context, subject string, body []byte) (*nats.Msg, error)

// ask returns the reply to a request that lets the server wait for some time, or the error in that reply. It fails as soon
// as the connection breaks, because the request is then lost.
func ask[Reply reply](ctx context.Context, l *link, send requester, subject string, request any, wait time.Duration) (reply Reply, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	period := l.period.Load()
	if !period.connected { // nats.go would send the request later, beside its repetition
		return reply, explain(l.conn, errDisconnected)
	}
	ctx, cancel := context.WithTimeout(ctx, wait+timeout)
	defer cancel()
	defer context.AfterFunc(period.life, cancel)()
	msg, err := send(ctx, subject, body)
	if err != nil && period.life.Err() != nil {
		err = errDisconnected
	}
	if err != nil {
		return reply, explain(l.conn, err)
	}
	if err := json.Unmarshal(msg.Data, &reply); err != nil {
		return reply, err
	}
	return reply, reply.err()
}

// explain adds what the connection knows to the error of a request. A closed connection never opens again, so it gets a
// final code.
func explain(conn *nats.Conn, err error) error {
	switch closed, last := conn.IsClosed(), conn.LastError(); {
	case closed && errors.Is(last, nats.ErrAuthorization):
		return fmt.Errorf("the login is wrong or revoked: %w: %w: %w", last, nats.ErrConnectionClosed, sdk.CodeAuthFailed)
	case closed:
		return fmt.Errorf("%w: %w", nats.ErrConnectionClosed, sdk.CodeBadArguments)
	case last != nil:
		return fmt.Errorf("%w; the connection's last error is: %v", err, last)
	}
	return err
}

// isFinal reports whether another attempt would get the same error.
func isFinal(err error) bool {
	return slices.ContainsFunc([]error{
		sdk.CodeUnimplemented, sdk.CodeBadArguments, sdk.CodeNoAuth, sdk.CodeAuthFailed, sdk.CodeAuthRequired,
	}, func(code error) bool { return errors.Is(err, code) })
}

// repeat calls attempt until it succeeds, its error is final, again returns false for its error, or ctx ends.
func (l *link) repeat(ctx context.Context, attempt func() error, again func(error) bool) error {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		period := l.period.Load()
		err := attempt()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case isFinal(err) || !again(err):
			return err
		}
		select {
		case <-time.After(pause - rand.N(pause/2)): // programs that have failed together take turns
		case <-period.life.Done():
		case <-ctx.Done():
		}
	}
}
