package nats

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// debtInterval is how often a member checks whether the gaps that it has asked for are published.
const debtInterval = time.Second

func (s Settings) debts(account string) publisher.Debts {
	return publisher.Debts{Dir: s.StoreDir, Account: account}
}

// keepCheckingDebts checks the gaps that this member has asked for, until ctx ends.
func (f *Frontend) keepCheckingDebts(ctx context.Context, b *broker) {
	for failing := false; sleep.For(ctx, debtInterval); {
		open, err := publisher.OpenDebts(f.settings.StoreDir)
		for _, debt := range open {
			err = errors.Join(err, f.checkDebt(ctx, b, debt))
		}
		if err != nil && !failing && ctx.Err() == nil {
			f.log.Warn("a stream may still lack a gap that this member has asked for", "error", err)
		}
		failing = err != nil
	}
}

// checkDebt checks a debt in its account, or forgets it if that account's stream was removed.
func (f *Frontend) checkDebt(ctx context.Context, b *broker, debt publisher.Debt) error {
	id, ofAccount := embedded.StreamID(debt.Account)
	if !ofAccount {
		return debt.Check(ctx, b.js, f.settings.Stream)
	}
	for _, account := range b.server.StreamAccounts().All() {
		if account.ID == id {
			return debt.Check(ctx, account.JetStream, f.settings.Stream)
		}
	}
	all, err := sdk.Complete(f.whole).AwaitStreams(ctx, 0)
	if err != nil || id > all.Zxid || slices.ContainsFunc(all.List, func(s sdk.Stream) bool { return s.ID == id }) {
		return err
	}
	return debt.Forget()
}
