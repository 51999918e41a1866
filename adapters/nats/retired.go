package nats

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// unlessRetired calls serve, and ends it when a rescue has retired the member. It then reports that reason until ctx ends.
// A retired member thus runs no embedded server, and has no connection to an external server, which the successor may use.
func (f *Frontend) unlessRetired(ctx context.Context, serve func(context.Context) error) error {
	if !startsRetired(ctx, f.whole) {
		serving, stop := context.WithCancelCause(ctx)
		var watching sync.WaitGroup
		watching.Go(func() { // ends with serving
			if outage, err := f.outages.Await(serving, isRetired); err == nil {
				stop(outage)
			}
		})
		err := serve(serving)
		stop(nil)
		watching.Wait()
		if context.Cause(serving) != sdk.OutageRetired {
			return err
		}
	}
	f.report(sdk.OutageRetired)
	<-ctx.Done()
	return nil
}

// startsRetired asks the host itself, because the adapter's signal may not have the first state yet.
func startsRetired(ctx context.Context, host sdk.Host) bool {
	if status, err := host.Status(ctx); err != nil || status.Role != "shutdown" {
		return false
	}
	outage, _ := sdk.Complete(host).AwaitOutage(ctx, "unknown") // no member is in that state, so the call returns at once
	return isRetired(outage)
}

func isRetired(outage sdk.Outage) bool { return outage == sdk.OutageRetired }
