package accountstreams

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// fill creates the stream of an account from the change log. If no member has the whole change log, it creates an empty
// stream, which its feeder begins with a gap and a snapshot.
func (r *run) fill(ctx context.Context, account *embedded.StreamAccount, config jetstream.StreamConfig) error {
	status, err := r.Host.Status(ctx)
	if err != nil {
		return err
	}
	if status.Floor > 0 && (r.Cluster == nil || r.Cluster.WithChangesAfter(ctx, 0) == "") {
		_, err := account.JetStream.CreateStream(ctx, config)
		return err
	}
	listed := r.record.Load().List
	i := slices.IndexFunc(listed, func(s sdk.Stream) bool { return s.ID == account.ID })
	if i < 0 || !status.Serving {
		return errBehind
	}
	f := &feeder{run: r, account: account, reader: listed[i].Reader}
	now, err := f.readRights(ctx, rights.Version{})
	if err != nil {
		return err
	}
	c := backlog.Config{
		Host: f.hostWith(now), Filter: r.Publisher.Filter, Format: r.Publisher.Format, Signer: message.ClusterSigner(config.Name),
		Until: status.Zxid, SubjectBytes: r.Publisher.Subjects.Limit(), Account: &backlog.Account{Subjects: r.fillSubjects},
		FirstSequence: func(int64) uint64 { return config.FirstSeq },
	}
	stopAnswering, err := answerReady(account, func() int64 { return max(c.Account.Percent.Load(), 1) }) // 0 means that no member fills it
	if err != nil {
		return err
	}
	defer stopAnswering()
	return r.keepFilling(ctx, account, now.StoreInNew(config), c)
}

// keepFilling repeats a fill at once if NATS has given it to an absent member, or if the change log cannot tell whether the
// account may read one of its changes.
func (r *run) keepFilling(ctx context.Context, account *embedded.StreamAccount, config jetstream.StreamConfig, c backlog.Config) error {
	for timeout := time.Second; ; timeout += time.Second / 2 {
		c.Account.BeginTimeout = 0
		if r.Cluster != nil && len(r.Cluster.Servers(ctx)) < config.Replicas && timeout < jsapi.RequestTimeout {
			c.Account.BeginTimeout = timeout
		}
		err := backlog.Fill(ctx, account.JetStream.Conn(), config, c)
		switch {
		case r.Cluster != nil && !r.Server.NATS.JetStreamIsLeader(): // the stream may be that of the next leader
			return err
		case errors.Is(err, sdk.ErrCompacted) && !c.OnlyGap:
			c.OnlyGap = true
		case !errors.Is(err, restore.ErrNotBegun) || c.Account.BeginTimeout == 0:
			return err
		}
		deleting, cancel := context.WithTimeout(ctx, 2*leaderInterval) // a stream without a leader may not confirm it
		_ = account.JetStream.DeleteStream(deleting, config.Name)
		cancel()
	}
}

// awaitFill returns when no member fills the feeder's stream, and reports whether it has waited.
func (f *feeder) awaitFill(ctx context.Context) (waited bool) {
	for began := time.Now(); ctx.Err() == nil; waited = true {
		if percent := Filled(ctx, f.Server, f.account); percent == 0 || percent == complete {
			return waited
		}
		f.faults.clear(f.account.ID, ofFeeder) // the reconciler reports a fill that fails
		sleep.For(ctx, min(readyInterval+time.Since(began)/50, readyTimeout))
	}
	return waited
}
