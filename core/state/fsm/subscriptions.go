package fsm

import (
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// applySubscribe changes a subscription. It takes no zxid and no memory for data, so it also works while the cluster accepts
// only deletes, and while it follows an ensemble.
func (m *Machine) applySubscribe(t *txn.Txn) {
	if !m.Level.Has(feature.Subscriptions) {
		return
	}
	outcome := m.Subscriptions.Apply(m.subscriptionPlace(), t.Command)
	_ = m.server.Notify(Notice{Kind: SubscribeApplied, Record: t, Subscribe: &outcome})
}

// subscriptionPlace returns the place after the current transaction.
func (s *State) subscriptionPlace() subscriptions.Place {
	return subscriptions.Place{Position: sdk.PositionAfter(s.Zxid), Time: s.Time, Steady: s.Steady, Accounts: s.Accounts}
}

// restartSubscriptions gives every subscription a gap, because the change log has begun anew.
func (s *State) restartSubscriptions() {
	if s.Level.Has(feature.Subscriptions) {
		s.Subscriptions.Restart(s.subscriptionPlace())
	}
}

// adoptSubscriptions makes the subscriptions of a new state report to the server.
func (m *Machine) adoptSubscriptions() {
	if m.Subscriptions == nil {
		m.Subscriptions = subscriptions.New()
	}
	m.Subscriptions.Notify = func(id int64) {
		_ = m.server.Notify(Notice{Kind: SubscriptionChanged, Subscription: id})
	}
}
