package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/login"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// LogIn returns what an OpAuth proves beyond what ZooKeeper would accept. It may take a while; the caller holds no lock.
// It also checks the OpSASL of a read-only session.
//
// The scheme digest accepts every password, as in ZooKeeper, and logs in to an account only if the password is right. The
// error sdk.ErrWrongLogin refuses the login. A plugin gets sdk.CodeConnectionLoss for "later". Any other error ends the
// connection, so that the client tries again.
func (s *Session) LogIn(ctx context.Context, op *sdk.Op) ([]sdk.Identity, error) {
	if op.Kind == sdk.OpSASL { // the frontend has checked the secret
		return nil, s.client.gate.CheckStart([]sdk.Identity{op.Who})
	}
	user, secret, hasUser := strings.Cut(string(op.Data), ":")
	given := sdk.Credentials{
		User: user, Secret: secret, Frontend: s.client.frontend.name, Address: s.client.address, AnyKeyUser: s.anyKeyUser,
	}
	switch {
	case op.Scheme == sdk.SchemeAccount && !hasUser:
		given.User, given.Secret = "", user
	case op.Scheme == sdk.SchemeAccount:
	case op.Scheme != sdk.SchemeDigest, access.ProviderToken(secret) == "" && (user == "" && !access.IsToken(secret) || s.noAccounts()):
		return nil, nil
	default:
		given.AccountsOnly = true
	}
	if given.AccountsOnly && s.hasLastingLogin(user) && s.cfg.Logins.IsEndedToken(ctx, given) {
		return nil, nil // ZooKeeper's clients repeat all their logins when they return, also those that they have replaced
	}
	who, err := s.cfg.Logins.LogIn(ctx, given)
	switch {
	case errors.Is(err, sdk.ErrNoAccount), given.AccountsOnly && !access.IsToken(secret) && errors.Is(err, sdk.ErrWrongLogin):
		return nil, nil
	case errors.Is(err, sdk.ErrWrongLogin) && s.readOnly: // the password or the token may be newer than the state
		return nil, cmp.Or(s.cfg.Stale(), err)
	case err == nil && s.readOnly:
		return who, s.client.gate.CheckStart(who)
	case errors.Is(err, sdk.ErrTooManyLogins) && !given.AccountsOnly && s.plugin != "": // its session goes on
		return nil, errors.Join(err, sdk.CodeConnectionLoss)
	}
	return who, err
}

// CheckStart refuses identities that log in to an account while the member has only its snapshot, which may lack a
// revocation. Only read-only sessions exist at that time. The caller holds no lock.
func (g *Gate) CheckStart(who []sdk.Identity) error {
	isCredential := func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential }
	err := g.cfg.Starting()
	if err != nil && store.Get(g.cfg.Store, func(s *fsm.State) bool { return slices.ContainsFunc(g.complete(s, who), isCredential) }) {
		return err
	}
	return nil
}

func (s *Session) noAccounts() bool {
	state, lock := s.cfg.Store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	return state.Accounts.Version() == 0
}

// LoginHolds reports whether no credential among some identities has been revoked. The caller holds no lock.
func (g *Gate) LoginHolds(who []sdk.Identity) bool {
	return g.cfg.Revocations.Holds(who) && store.Get(g.cfg.Store, func(s *fsm.State) bool { return s.Accounts.Valid(login.WithoutLocal(who)) })
}

// Identify returns the identities of a connection with all that follows from them, and without local credentials. It reports
// false if they are too long, or if a credential has been revoked. The caller holds the state, so every later revocation
// finds the connection.
func (s *Session) Identify(given []sdk.Identity) ([]sdk.Identity, bool) {
	state, _ := s.cfg.Store.Shared()
	who := s.client.gate.complete(state, given)
	return who, fit(who) && state.Accounts.Valid(who) && s.cfg.Revocations.Holds(given)
}

func (g *Gate) complete(state *fsm.State, given []sdk.Identity) []sdk.Identity {
	return slices.Clip(g.cfg.Listed.Mark(state.Accounts, state.Accounts.Complete(login.WithoutLocal(given), g.cfg.IsSuper)))
}

// Welcome takes note that a connection has got the identities who, which Identify has returned for given. The caller
// holds the state.
func (s *Session) Welcome(given, who []sdk.Identity) {
	s.client.account.SetUser(access.UserOf(who))
	if s.stranger.Load() && s.require.Admits(slices.Concat(given, who)) {
		s.stranger.Store(false)
	}
	state, _ := s.cfg.Store.Shared()
	s.cfg.Connected.note(s, limitedUser(state, who))
	if !s.readOnly {
		s.cfg.Claims.Note(s.id, who)
	}
}

// CheckStranger returns the refusal of an operation whose client must log in first, or nil.
func (s *Session) CheckStranger(op *sdk.Op) *sdk.Rejection {
	if !s.stranger.Load() || !op.Kind.NeedsLogin() {
		return nil
	}
	return &sdk.Rejection{Op: -1, Code: sdk.CodeAuthRequired, Reason: "the client has not logged in"}
}
