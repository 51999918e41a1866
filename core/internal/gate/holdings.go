package gate

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// The limits of a user count what this server has applied, so the requests in flight can exceed them. A superuser has none.

const (
	// MaxUserLeases is the number of leases that one user may have.
	MaxUserLeases = 1_000_000
	// leaseShare divides the capacity for data into what the leases of one user may take.
	leaseShare = 10
)

// MaxLeaseBytes returns the memory that the leases of one user may take, or 0 if the cluster has no memory limit.
func (g *Gate) MaxLeaseBytes() int64 { return g.cfg.Capacity() / leaseShare }

// checkLeases refuses a new lease of a user that has too many.
func (s *Session) checkLeases(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpGrantLease || sdk.IsSuper(who) {
		return nil
	}
	user, most := accounts.AccountOf(accounts.CredentialOf(who)), s.client.gate.MaxLeaseBytes()
	var reason string
	s.cfg.Store.View(func(state *fsm.State) {
		switch use := state.Holdings.Of(user); {
		case use.Leases >= MaxUserLeases:
			reason = fmt.Sprintf("%s has %d leases, which is the limit of a user: revoke some", user, use.Leases)
		case most > 0 && use.LeaseBytes >= most:
			reason = fmt.Sprintf("the %d leases of %s take a tenth of the memory for data, which is the limit of a user: revoke some", use.Leases, user)
		}
	})
	if reason == "" {
		return nil
	}
	return &sdk.Rejection{Op: -1, Code: sdk.CodeQuotaExceeded, Reason: reason}
}

// CheckSessions returns an error, which wraps sdk.CodeQuotaExceeded, if a login would give its user too many sessions. The
// session is 0 for a new one. The caller holds no lock.
func (g *Gate) CheckSessions(session int64, given []sdk.Identity) error {
	return store.Get(g.cfg.Store, func(state *fsm.State) error {
		if state.Holdings.Empty() {
			return nil
		}
		return g.checkSessions(state, session, g.complete(state, given))
	})
}

// checkSessions is CheckSessions for complete identities. The caller holds the state.
func (g *Gate) checkSessions(state *fsm.State, session int64, who []sdk.Identity) error {
	credential := accounts.CredentialOf(who)
	user := accounts.AccountOf(credential)
	if g.cfg.MaxUserSessions == 0 || state.Holdings.Of(user).Sessions < int64(g.cfg.MaxUserSessions) || sdk.IsSuper(who) {
		return nil
	}
	last, _ := state.Holdings.LoginOf(session)
	if accounts.AccountOf(last.Credential) == user || !accounts.TakesOver(credential, last.Credential) {
		return nil
	}
	return fmt.Errorf("%w: %s has %d sessions, which is the limit session.max_per_user", sdk.CodeQuotaExceeded, user, g.cfg.MaxUserSessions)
}

// MayOwn reports whether the user of a connection's identities may have its session. The caller holds the state.
func (s *Session) MayOwn(who []sdk.Identity) bool {
	state, _ := s.cfg.Store.Shared()
	return s.client.gate.checkSessions(state, s.id, who) == nil
}

// hasLastingLogin reports whether the last login of the session was to an account, with a credential that still holds. An
// empty name stands for any account. The caller holds no lock.
func (s *Session) hasLastingLogin(account string) bool {
	return store.Get(s.cfg.Store, func(state *fsm.State) bool {
		last, owned := state.Holdings.LoginOf(s.id)
		named := account == "" || account == accounts.AccountOf(last.Credential)
		return owned && named && state.Accounts.Valid(accounts.Proves(last.Credential))
	})
}
