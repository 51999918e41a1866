package hold

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// quiet keeps nats.go from printing to standard error. The requests return their errors.
var quiet = nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})

// moveConsumers creates the stand-in's consumers on the real server, all at once, and passes on their pull requests.
// Meanwhile the stand-in must be offered only pull requests.
func (s *standIn) moveConsumers(ctx context.Context, real *embedded.Server) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	if err := s.settle(ctx); err != nil {
		return err
	}
	conn, err := real.ConnectAsPublisher(nats.Timeout(jsapi.RequestTimeout), nats.NoReconnect(), quiet)
	if err != nil {
		return err
	}
	defer conn.Close()
	var all sync.WaitGroup
	failures := make(chan error, 1) // the first
	s.mu.Lock()
	for name, c := range s.consumers {
		if c.place == moved {
			continue
		}
		c.place = moving
		request := c.declared
		request.Config.Name, request.Config.PauseUntil = name, c.pauseUntil
		all.Go(func() {
			if err := s.move(ctx, conn, c, request); err != nil {
				select {
				case failures <- fmt.Errorf("create the consumer %s: %w", name, err):
				default:
				}
			}
		})
	}
	s.mu.Unlock()
	all.Wait()
	close(failures)
	return <-failures
}

// settle waits until the stand-in knows the outcome of the requests that it has taken, other than pull requests.
func (s *standIn) settle(ctx context.Context) error {
	s.mu.Lock()
	open := slices.Collect(maps.Values(s.open))
	s.mu.Unlock()
	for _, q := range open {
		if q.IsPull() {
			continue
		}
		select {
		case <-q.heard:
		case <-ctx.Done():
			s.takeOpen(func(r *embedded.Request) bool { return r == q.Request }) // so that the next attempt succeeds
			q.Done()
			return fmt.Errorf("the stand-in does not answer %s: %w", q.Name, ctx.Err())
		}
	}
	return nil
}

// move creates one consumer. It gives the consumer up if the real server refuses it for good.
func (s *standIn) move(ctx context.Context, conn *nats.Conn, c *consumer, request server.CreateConsumerRequest) error {
	name, err := request.Config.Name, jsapi.CreateConsumer(ctx, conn, request, s.config.Log)
	if jsapi.IsRefusal(err) {
		s.config.Log.Warn("NATS refuses a consumer that was accepted while the stream was filled; its client must create it again",
			"consumer", name, "error", err)
		err = nil
	}
	s.mu.Lock()
	if c.place = moved; err != nil {
		c.place = standing
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	for _, r := range s.takeOpen(func(r *embedded.Request) bool { _, of := consumerOf(r); return r.IsPull() && of == name }) {
		pass(r)
	}
	return nil
}
