package accountstreams

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"

	"github.com/nats-io/nats.go"
)

// readySubject is the subject in a stream account on which its feeder says whether it has caught up.
const readySubject = "_GROVE_INBOX.home.ready"

const (
	readyInterval = 25 * time.Millisecond // between the first questions
	readyTimeout  = time.Second           // for an answer, and the longest time between two questions
)

// answerReady answers the questions of AwaitReady until stop is called.
func answerReady(account *embedded.StreamAccount, isReady func() bool) (stop func(), err error) {
	sub, err := account.JetStream.Conn().Subscribe(readySubject, func(m *nats.Msg) {
		if m.Subject == readySubject { // a client can have the stream's messages sent here
			_ = m.Respond(strconv.AppendBool(nil, isReady())) // the member asks again
		}
	})
	return func() { _ = sub.Unsubscribe() }, err // fails only if the connection is closed
}

// AwaitReady returns nil when the stream of an account has the changes that came before it. Until then, a consumer that asks
// only for new changes would get old ones.
func AwaitReady(ctx context.Context, s *embedded.Server, account *embedded.StreamAccount) error {
	for began := time.Now(); !hasConsumers(s, account); {
		asking, cancel := context.WithTimeout(ctx, readyTimeout)
		answer, err := account.JetStream.Conn().RequestWithContext(asking, readySubject, nil)
		cancel()
		if err == nil && string(answer.Data) == "true" {
			return nil
		}
		sleep.For(ctx, min(readyInterval+time.Since(began)/20, readyTimeout))
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// hasConsumers reports whether a server's complete copy of an account's stream has consumers, and so has been ready before.
func hasConsumers(s *embedded.Server, account *embedded.StreamAccount) bool {
	if s.IsResting() || s.Diversion().IsOn() && !s.StreamAccounts().Moved.Load() { // the stream may be on its way into the NATS cluster
		return false
	}
	streams, _ := embedded.LocalStreams(s.NATS, account.Name, server.JSzOptions{}) // without JetStream there are none
	return len(streams) > 0 && streams[0].State.Consumers > 0
}
