package accountstreams

import (
	"context"
	"errors"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// oweGapForOverlap gives the shared stream a gap if readers may bring numbers to it from a removed stream. If both
// streams begin at 1, the publisher cannot tell those readers from the others.
func (s *reconciler) oweGapForOverlap(ctx context.Context, account *embedded.StreamAccount) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout/2) // the deletion needs the rest
	defer cancel()
	stream, err := account.JetStream.Stream(ctx, s.Stream.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	} else if err != nil || stream.CachedInfo().Config.FirstSeq > 1 {
		return err
	}
	consumers, resumes := stream.ListConsumers(ctx), false
	for c := range consumers.Info() {
		resumes = resumes || c.Config.Durable == "" || c.Config.OptStartSeq > 1
	}
	if !resumes {
		return consumers.Err()
	}
	debts := publisher.Debts{Dir: s.Disk.Dir, Account: server.DEFAULT_GLOBAL_ACCOUNT}
	return errors.Join(debts.Defer(), debts.AddDeferred(ctx, s.Shared, s.Stream.Name))
}
