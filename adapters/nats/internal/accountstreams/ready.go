package accountstreams

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk/shared/sleep"

	"github.com/nats-io/nats.go"
)

// readySubject is the subject in a stream account on which its feeder says whether it has caught up. The answer is "true",
// or else a percentage.
const readySubject = "_GROVE_INBOX.home.ready"

const complete = 100 // the percentage of a stream that has caught up

const (
	readyInterval = 25 * time.Millisecond // between the first questions
	readyTimeout  = time.Second           // for an answer, and the longest time between two questions
)

// answerReady answers the questions of AwaitReady until stop is called.
func answerReady(account *embedded.StreamAccount, percent func() int64) (stop func(), err error) {
	sub, err := account.JetStream.Conn().Subscribe(readySubject, func(m *nats.Msg) {
		if m.Subject != readySubject { // a client can have the stream's messages sent here
			return
		}
		answer := []byte("true")
		if p := percent(); p < complete {
			answer = strconv.AppendInt(nil, p, 10)
		}
		_ = m.Respond(answer) // the member asks again
	})
	return func() { _ = sub.Unsubscribe() }, err // fails only if the connection is closed
}

// AwaitReady returns nil when the stream of an account has the changes that came before it. Until then, a consumer that asks
// only for new changes would get old ones.
func AwaitReady(ctx context.Context, s *embedded.Server, account *embedded.StreamAccount) error {
	for began := time.Now(); Filled(ctx, s, account) < complete; {
		sleep.For(ctx, min(readyInterval+time.Since(began)/20, readyTimeout))
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// Filled returns how much of the wait of AwaitReady is over, in percent. It returns 0 if no feeder answers.
func Filled(ctx context.Context, s *embedded.Server, account *embedded.StreamAccount) int {
	if hasConsumers(s, account) {
		return complete
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	answer, err := account.JetStream.Conn().RequestWithContext(ctx, readySubject, nil)
	if err != nil {
		return 0
	}
	if string(answer.Data) == "true" {
		return complete
	}
	percent, _ := strconv.Atoi(string(answer.Data)) // 0 for any other text
	return percent
}

// hasConsumers reports whether a server's complete copy of an account's stream has consumers, and so has been ready before.
func hasConsumers(s *embedded.Server, account *embedded.StreamAccount) bool {
	if s.IsResting() || s.Diversion().IsOn() && !s.StreamAccounts().Moved.Load() { // the stream may be on its way into the NATS cluster
		return false
	}
	streams, _ := embedded.LocalStreams(s.NATS, account.Name, server.JSzOptions{Config: true}) // without JetStream there are none
	return len(streams) > 0 && streams[0].State.Consumers > 0 && streams[0].Config.Description != backlog.Unfinished
}
