// Package missing tells the readers of a replaced stream that their consumers are gone. That concerns the consumers that
// are newer than a restored backup, and the readers that move to another stream.
//
// NATS answers a pull request for a missing consumer with "no responders", as during an election, so a library repeats it
// forever. A [Responder] answers with the status for a deleted consumer instead. While it listens, NATS sends no client of
// that stream "no responders". So it listens only for a while, and after the programs that look for their consumer have
// declared it again.
package missing

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	delay      = 20 * time.Second
	listenTime = 70 * time.Second // nats.go pulls again after two missed heartbeats, which take at most a minute
	askTimeout = time.Second

	deleted = "NATS/1.0 409 Consumer Deleted\r\n\r\n"
)

// Responder answers the pull requests for missing consumers at an embedded server. Any goroutine may call Start.
type Responder struct {
	Server *embedded.Server
	Stream string
	Log    *slog.Logger

	delayed sync.Map // has the NATS accounts whose goroutine does not listen yet
	running sync.WaitGroup
}

// Start begins a goroutine for a NATS account whose stream may get the readers of another one.
// It ends by itself, or with ctx.
func (r *Responder) Start(ctx context.Context, account string) {
	_, started := r.delayed.LoadOrStore(account, true)
	if started {
		return
	}
	r.running.Go(func() {
		due := sleep.For(ctx, delay)
		r.delayed.Delete(account)
		if !due {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, listenTime)
		defer cancel()
		err := r.listen(ctx, account)
		if ctx.Err() == nil {
			r.Log.Debug("pull requests for missing consumers get no answer", "account", account, "error", err)
		}
	})
}

// Wait returns when all goroutines have ended.
func (r *Responder) Wait() { r.running.Wait() }

// listen answers pull requests until ctx ends or the connection fails.
func (r *Responder) listen(ctx context.Context, account string) error {
	conn, pipe, err := r.Server.ConnectPipeTo(account)
	if err != nil {
		return err
	}
	defer conn.Close()
	prefix := jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + r.Stream + "."
	pulls, err := conn.SubscribeSync(prefix + "*")
	if err != nil {
		return err
	}
	sender, exists := publisher.NewPipeSender(pipe), map[string]bool{}
	for {
		pull, err := pulls.NextMsgWithContext(ctx)
		if errors.Is(err, nats.ErrSlowConsumer) { // the readers pull again
			continue
		} else if err != nil {
			return err
		}
		name := strings.TrimPrefix(pull.Subject, prefix)
		if exists[name] || !publisher.IsInbox(pull.Reply) {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		_, err = jsapi.ConsumerInfo(asking, conn, r.Stream, name)
		cancel()
		if err == nil {
			exists[name] = true
		}
		if !errors.Is(err, jetstream.ErrConsumerNotFound) {
			continue
		}
		err = errors.Join(sender.Send(publisher.Wire{Subject: pull.Reply, Header: []byte(deleted)}), sender.Flush())
		if err != nil {
			return err
		}
	}
}
