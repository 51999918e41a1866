package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// stopTimeout is how long the embedded server may take to stop for a repair.
const stopTimeout = 30 * time.Second

var _ sdk.Meter = (*Frontend)(nil)

// newStore returns what looks after the files of the embedded server, or nil if there are none.
func (s Settings) newStore(scrubPause time.Duration) (*store.Store, error) {
	if s.URL != "" || !s.JetStream {
		return nil, nil
	}
	config, err := json.Marshal(s.streamSpec(true).Config(1))
	return store.New(store.Config{
		Roots: cluster.Roots(s.StoreDir), Keys: store.Keys{Current: s.StoreKey, Old: s.OldStoreKeys}, Stream: s.Stream, StreamConfig: config,
		SignerKey: message.KeyFile(s.StoreDir), ScrubPause: scrubPause, OweGap: s.oweGap,
	}), err
}

// prepareStore checks, repairs and converts the files of the embedded server before it starts.
func (f *Frontend) prepareStore() error {
	if f.store == nil {
		return nil
	}
	if err := embedded.WhileLocked(f.settings.StoreDir, func() error { return f.store.Prepare(f.log) }); err != nil {
		return fmt.Errorf("store_dir: %w", err)
	}
	return nil
}

// keepSpares copies the small files of the embedded server after it has stopped.
func (f *Frontend) keepSpares() {
	if f.store == nil {
		return
	}
	if err := embedded.WhileLocked(f.settings.StoreDir, f.store.KeepSpares); err != nil {
		f.log.Warn("the small files of the NATS store have no spare copies", "error", err)
	}
}

// untilDamaged returns a context that ends with [store.ErrDamaged] when the embedded server must restart for a repair.
func (f *Frontend) untilDamaged(ctx context.Context) (_ context.Context, stop func()) {
	if f.store == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() { // ends with ctx
		defer close(done)
		err := f.store.Scrub(ctx)
		if account, skipped := store.SkippedIn(err); skipped {
			if err := f.settings.oweGap(account); err != nil {
				f.log.Warn("subscribers may have missed a damaged message, and get no gap", "error", err)
			}
		}
		if cancel(err); errors.Is(err, store.ErrDamaged) {
			f.repairDue <- err // unlessStuck has emptied it
		}
	}()
	return ctx, func() { cancel(nil); <-done }
}

var errStuck = errors.New("the embedded server does not stop for a repair")

// unlessStuck returns the result of serve, or an error if the embedded server does not stop for a repair. Nats-server can
// loop over a damaged sequence number, and then only the end of the process helps.
func (f *Frontend) unlessStuck(serve func() error) error {
	result := make(chan error, 1)
	go func() { result <- serve() }() // ends with the process at the latest
	for stuck, damage := (<-chan time.Time)(nil), error(nil); ; {
		select {
		case err := <-result:
			if len(f.repairDue) > 0 {
				<-f.repairDue
			}
			return err
		case damage = <-f.repairDue:
			stuck = time.After(stopTimeout)
		case <-stuck:
			return fmt.Errorf("%w: %s", errStuck, damage.Error())
		}
	}
}

// oweGap notes on disk that the subscribers of an account's stream are owed a gap.
func (s Settings) oweGap(account string) error {
	return s.debts(account).Defer()
}

// noteOwedGap asks the publisher, which may be another member, for the gap that this member's subscribers are owed.
func (f *Frontend) noteOwedGap(ctx context.Context, account string, js jetstream.JetStream) error {
	if f.store == nil {
		return nil
	}
	return f.settings.debts(account).AddDeferred(ctx, js, f.settings.Stream)
}

// checkSignerKey gives a new key of the signer its spare copy.
func (f *Frontend) checkSignerKey() error {
	if f.store == nil {
		return nil
	}
	return f.store.CheckSignerKey(f.log)
}

// Metrics implements sdk.Meter.
func (f *Frontend) Metrics() []sdk.Metric {
	if f.store == nil {
		return f.clientMetrics()
	}
	resting := sdk.Metric{Name: "nats_resting"}
	rests, _ := f.streamState()
	if rests {
		resting.Value = 1
	}
	streams, unwell := f.accountStreams.Health()
	return append([]sdk.Metric{
		{Name: "nats_damaged_files_total", Value: float64(f.store.Damaged())}, resting,
		{Name: "nats_account_streams", Value: float64(streams)}, {Name: "nats_account_streams_unwell", Value: float64(len(unwell))},
	}, f.clientMetrics()...)
}
