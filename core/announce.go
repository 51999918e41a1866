package core

import (
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/txn"
)

// announcer proposes what the replicated state must know about this server, until it does. A record that is lost is proposed
// again at the next tick.
type announcer struct {
	choreBase
	address string // Config.Clients
}

func (a *announcer) announce() {
	a.announceTerm()
	a.announceAddress()
}

// announceTerm begins the epoch of this leader's term even if no client writes. After a restore, clients that have seen
// newer data cannot connect before that.
func (a *announcer) announceTerm() {
	term := a.leadership.OwnTerm()
	if term != 0 && !store.Get(a.store, func(s *fsm.State) bool { return s.InTerm(term) }) {
		_ = a.proposer.TryInTerm(term, txn.Txn{Kind: txn.Continue})
	}
}

// announceAddress tells the cluster where clients reach this server. A server without such an address withdraws the one that
// it announced before: release 0.1.0 announced its listener when none was configured.
func (a *announcer) announceAddress() {
	if a.leadership.NotServing() == nil && store.Get(a.store, a.addressDiffers) {
		_ = a.proposer.try(txn.Txn{Kind: txn.Announce, Clients: a.address})
	}
}

func (a *announcer) addressDiffers(s *fsm.State) bool {
	if !s.IsMember(a.id) {
		return false
	}
	announced, ok := s.Roster.Announced(a.id)
	if a.address == "" {
		return ok && (announced != "" || s.Level.Has(feature.WithdrawnAddress))
	}
	return announced != a.address
}
