package gate

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// LogIn returns what an OpAuth proves beyond what ZooKeeper would accept. It may take a while; the caller holds no lock.
//
// The scheme digest accepts every password, as in ZooKeeper, and logs in to an account only if the password is right. The
// error sdk.ErrWrongLogin refuses the login. Any other ends the connection, so that the client tries again.
func (s *Session) LogIn(ctx context.Context, op *sdk.Op) ([]sdk.Identity, error) {
	user, secret, hasUser := strings.Cut(string(op.Data), ":")
	given := sdk.Credentials{User: user, Secret: secret, Frontend: s.client.frontend.name, Address: s.client.address}
	switch {
	case op.Scheme == sdk.SchemeAccount && !hasUser:
		given.User, given.Secret = "", user
	case op.Scheme == sdk.SchemeAccount:
	case op.Scheme != sdk.SchemeDigest || user == "" && !access.IsToken(secret) || s.noAccounts():
		return nil, nil
	default:
		given.AccountsOnly = true
	}
	who, err := s.cfg.Logins.LogIn(ctx, given)
	if s.fileLogin = nil; err == nil && !accounts.LoggedIn(who, given.User) && given.User != "" {
		s.fileLogin = &fileLogin{given.User, given.Secret, who}
	}
	switch {
	case errors.Is(err, sdk.ErrNoAccount), given.AccountsOnly && !access.IsToken(secret) && errors.Is(err, sdk.ErrWrongLogin):
		return nil, nil
	case errors.Is(err, sdk.ErrTooManyLogins) && !given.AccountsOnly && s.plugin != "": // a plugin has no other way to tell its client
		return nil, sdk.ErrWrongLogin
	}
	return who, err
}

func (s *Session) noAccounts() bool {
	state, lock := s.cfg.Store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	return state.Accounts.Version() == 0
}

// Identify returns the identities of a connection with all that follows from them. It reports false if they are too long,
// or if a credential has been revoked. The caller holds the state.
func (s *Session) Identify(who []sdk.Identity) ([]sdk.Identity, bool) {
	state, _ := s.cfg.Store.Shared()
	who = slices.Clip(state.Accounts.Complete(who, s.cfg.IsSuper))
	if login := s.fileLogin; login != nil { // a reload or a new account may have come since LogIn, and has missed this session
		s.fileLogin = nil
		if _, hidden := state.Accounts.Passwords(login.user); hidden || !slices.Equal(s.cfg.FileUser(login.user, login.password), login.proved) {
			return who, false
		}
	}
	return who, fit(who) && state.Accounts.Valid(who)
}

// fileLogin is the login of a user of the configuration, between LogIn and Identify.
type fileLogin struct {
	user, password string
	proved         []sdk.Identity
}
