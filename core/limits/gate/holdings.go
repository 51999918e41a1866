package gate

import (
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// The gate checks the limits of a user before the log, and from feature level 6 on Apply checks them again. A superuser has
// none.

// checkLeases refuses a new lease of a user that has too many.
func (s *Session) checkLeases(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpGrantLease || sdk.IsSuper(who) {
		return nil
	}
	capacity := s.cfg.Capacity()
	reason := store.Get(s.cfg.Store, func(state *fsm.State) string { return state.WhyNoLease(who, capacity) })
	if reason == "" {
		return nil
	}
	return &sdk.Rejection{Op: -1, Code: sdk.CodeQuotaExceeded, Reason: reason}
}

// withLeaseRoom returns the guards of a write, and for a new lease also the one with which Apply repeats checkLeases.
func (s *Session) withLeaseRoom(guards []txn.Guard, who []sdk.Identity, op *sdk.Op) []txn.Guard {
	if op.Kind != sdk.OpGrantLease || sdk.IsSuper(who) {
		return guards
	}
	counts := func(state *fsm.State) bool { return state.LeaseUser(who) != "" }
	if !store.Get(s.cfg.Store, counts) {
		return guards
	}
	return append(slices.Clip(guards), txn.Guard{Kind: txn.GuardLeaseRoom, Path: "/", Zxid: s.cfg.Capacity()})
}

// CheckSessions returns an error, which wraps sdk.CodeQuotaExceeded, if a login would give its user too many sessions. The
// session is 0 for a new one. The caller holds the state.
func (g *Gate) CheckSessions(state *fsm.State, session int64, given []sdk.Identity) error {
	who := g.complete(state, given)
	if err := g.cfg.Connected.check(state, session, who); err != nil {
		return err
	}
	return g.cfg.Claims.Check(session, who)
}

// MayOwn reports whether the user of a connection's identities may have its session, and if so counts the session at once.
// The caller holds the state.
func (s *Session) MayOwn(who []sdk.Identity) bool {
	state, _ := s.cfg.Store.Shared()
	return s.cfg.Connected.admit(state, s, who, func() bool { return s.readOnly || s.cfg.Claims.Reserve(s.id, who) })
}

// Claims counts the sessions of each user in the cluster. Its callers hold the state.
type Claims interface {
	// Check returns an error if a login with complete identities would give its user too many sessions.
	Check(session int64, who []sdk.Identity) error
	// Note takes the identities that the connection of a session has now.
	Note(session int64, who []sdk.Identity)
	// Reserve does both in one step, and reports whether there was room.
	Reserve(session int64, who []sdk.Identity) bool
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
