package sdktest

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// Sync implements sdk.Host.
func (f *Faults) Sync(ctx context.Context) error {
	if err := f.refused(0); err != nil {
		return err
	}
	return f.Host.Sync(ctx)
}

// MoveLeader implements sdk.Host.
func (f *Faults) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	if err := f.refused(0); err != nil {
		return err
	}
	return f.Host.MoveLeader(ctx, by, member)
}

// AwaitOutage implements sdk.Host. It reports the outage of ChangeLeader, and otherwise those of the host.
func (f *Faults) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	for ctx.Err() == nil {
		outage, changed := f.cutOff.Current()
		switch outage {
		case sdk.NoOutage:
			serving, stop := f.cutOff.WhileServing(ctx)
			ofHost, err := f.Host.AwaitOutage(serving, known)
			interrupted := serving.Err() != nil
			stop()
			if err == nil || !interrupted {
				return ofHost, err
			}
		case known:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		default:
			return outage, nil
		}
	}
	return known, ctx.Err()
}
