package sdktest

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// WrappedHost implements sdk.HostWrapper.
func (f *Faults) WrappedHost() sdk.Host { return leaderCalls{f.host, f} }

// leaderCalls has the capabilities that a change of the leader affects, and leaves the others to the host. Faults itself
// gets no method for them: a frontend that chooses its fallback by a type assertion would find one that the host lacks.
type leaderCalls struct {
	sdk.CompleteHost
	faults *Faults
}

// Sync implements sdk.Syncer.
func (l leaderCalls) Sync(ctx context.Context) error {
	if err := l.faults.refused(0); err != nil {
		return err
	}
	return l.CompleteHost.Sync(ctx)
}

// MoveLeader implements sdk.Maintainer.
func (l leaderCalls) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	if err := l.faults.refused(0); err != nil {
		return err
	}
	return l.CompleteHost.MoveLeader(ctx, by, member)
}

// AwaitOutage implements sdk.OutageReporter. It reports the outage of ChangeLeader, and otherwise those of the host.
func (l leaderCalls) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	for ctx.Err() == nil {
		outage, changed := l.faults.cutOff.Current()
		switch outage {
		case sdk.NoOutage:
			serving, stop := l.faults.cutOff.WhileServing(ctx)
			ofHost, err := sdk.AwaitOutage(serving, l.Host, known)
			stop()
			if err == nil {
				return ofHost, nil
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
