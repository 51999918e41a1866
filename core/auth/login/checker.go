// Package login checks the passwords and tokens of all frontends against the accounts of the cluster and the users of the
// configuration. It also records which logins a change of the configuration has ended; see [Revocations].
//
// A login waits in the goroutine of its own connection. Only [Exchange.Run] starts goroutines, and it waits for them.
package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ProviderUser is the user that the token of an OpenID Connect provider proves.
type ProviderUser struct {
	Name    string   // PROVIDER:USER; ACLs know it as sasl:PROVIDER:USER
	Roles   []string // to which its claims are mapped
	Expires time.Time

	// OnlyIfNamed refuses the user unless an ACL outside spaces, a link or the list of superusers has its identity.
	OnlyIfNamed bool
}

// ErrNoProvider says that a token is from none of the configured providers.
var ErrNoProvider = errors.New("no provider of the configuration has issued it")

// Config connects a Checker to its server.
type Config struct {
	Store *store.Store
	Now   func() time.Time
	// CatchUp applies what the cluster has committed.
	CatchUp func()
	// Record puts a change into the log, and waits until it is applied.
	Record func(ctx context.Context, change *accounts.Change) error
	// Used takes what a login has proved.
	Used func(who []sdk.Identity)

	Revocations   *Revocations
	IsSuper       func(sdk.Identity) bool
	LoginRequired bool // the server serves no client without a login

	// core.Config describes these three. Each may be nil.
	Guard       sdk.LoginGuard
	FileUser    func(user, password string) []sdk.Identity
	VerifyToken func(ctx context.Context, token string) (ProviderUser, error)
}

// Checker checks logins. Many goroutines may use it at once.
type Checker struct {
	cfg    Config
	hashes *hashCache
	named  namedUsers
}

// New returns a checker.
func New(cfg Config) *Checker {
	return &Checker{
		cfg: cfg, hashes: newHashCache(),
		named: namedUsers{cfg: &cfg, expires: map[string]time.Time{}, foundAt: map[string]string{}},
	}
}

// LogIn works like sdk.Host.LogIn. It returns only what the secret proves, without the super identity.
func (c *Checker) LogIn(ctx context.Context, given sdk.Credentials) ([]sdk.Identity, error) {
	if given.Link != (sdk.Identity{}) {
		return c.byLink(given.Link)
	}
	who, mechanism, err := c.check(ctx, &given, false)
	if err != nil && !errors.Is(err, errTokenRefused) { // the account may be a moment old, and have come through another member
		version := c.version()
		c.cfg.CatchUp()
		if c.version() != version {
			who, mechanism, err = c.check(ctx, &given, false)
		}
	}
	if err != nil && !errors.Is(err, sdk.ErrWrongLogin) {
		return nil, err
	}
	if c.cfg.Guard != nil {
		attempt := sdk.LoginAttempt{
			Frontend: given.Frontend, Mechanism: mechanism, Address: given.Address, User: given.User, Password: given.Secret,
		}
		if err := c.cfg.Guard.Admit(ctx, attempt, err); err != nil {
			return nil, err
		}
	}
	if errors.Is(err, errGuess) {
		who, _, err = c.check(ctx, &given, true)
	}
	if errors.Is(err, sdk.ErrWrongLogin) {
		return nil, sdk.ErrWrongLogin // only the log has the cause
	}
	c.cfg.Used(who)
	return who, err
}

// byLink returns the identities of the account to which an address or a certificate is linked.
func (c *Checker) byLink(link sdk.Identity) ([]sdk.Identity, error) {
	credential := store.Get(c.cfg.Store, func(s *fsm.State) string { return accounts.Linked(s.Accounts, link) })
	if credential == "" {
		return nil, sdk.ErrNoAccount
	}
	return accounts.Proves(credential), nil
}

func (c *Checker) version() uint64 {
	return store.Get(c.cfg.Store, func(s *fsm.State) uint64 { return s.Accounts.Version() })
}

func isToken(given *sdk.Credentials) bool { return given.User == "" || access.IsAnyToken(given.Secret) }

// check returns what a secret proves, and whether it has counted as a token or as a password. A password may look like a
// provider's token, and can still be guessed. It returns errGuess only if the guard has not counted the login yet.
func (c *Checker) check(ctx context.Context, given *sdk.Credentials, counted bool) (who []sdk.Identity, mechanism string, err error) {
	named := *given
	if given.Keys != "" && given.User != "" {
		c.cfg.Store.View(func(s *fsm.State) { named.User = s.Accounts.UserOfKeys(given.Keys, given.User) })
	}
	who, mechanism, err = c.checkSecret(ctx, &named, counted)
	if err == nil && who[0].Scheme == sdk.SchemeKeys && !c.admitsKeyUser(who[0].ID, given) {
		return nil, mechanism, wrong{errors.New("a user of etcd's keys cannot log in here")}
	}
	return who, mechanism, err
}

// admitsKeyUser reports whether a user of keys may log in at a frontend. Anybody may have added that user, so besides the
// frontend of its keys only those take it that also serve clients without a login.
func (c *Checker) admitsKeyUser(account string, given *sdk.Credentials) bool {
	root, _, _ := access.SplitKeyName(account)
	return given.Keys == root || given.AnyKeyUser && !c.cfg.LoginRequired
}

func (c *Checker) checkSecret(ctx context.Context, given *sdk.Credentials, counted bool) (who []sdk.Identity, mechanism string, err error) {
	revocations := c.cfg.Revocations.Count() // before the check, which a reload or a new account may overtake
	switch {
	case access.IsToken(given.Secret):
		who, err = c.checkToken(ctx, given)
		return who, sdk.MechanismToken, err
	case isToken(given): // the token names its user, so a name beside it does not count
		who, err = c.checkProviderToken(ctx, cmp.Or(access.ProviderToken(given.Secret), given.Secret))
		if err == nil {
			return withLocal(who, revocations), sdk.MechanismToken, nil // the token's own credential outlasts its provider
		}
		if given.User == "" || !errors.Is(err, ErrNoProvider) { // otherwise it may be a password
			return nil, sdk.MechanismToken, err
		}
	}
	who, err = c.checkPassword(ctx, given, revocations, counted)
	return who, sdk.MechanismPassword, err
}

func (c *Checker) checkPassword(ctx context.Context, given *sdk.Credentials, revocations uint64, counted bool) ([]sdk.Identity, error) {
	var passwords []accounts.Password
	var exists bool
	c.cfg.Store.View(func(s *fsm.State) { passwords, exists = s.Accounts.Passwords(given.User) })
	switch {
	case !exists && given.AccountsOnly:
		return nil, sdk.ErrNoAccount
	case !exists && c.cfg.FileUser != nil:
		if who := c.cfg.FileUser(given.User, given.Secret); len(who) > 0 {
			return withLocal(who, revocations), nil
		}
	}
	if len(given.Secret) > access.MaxPassword {
		return nil, sdk.ErrWrongLogin
	}
	passwords = slices.DeleteFunc(slices.Clone(passwords), func(p accounts.Password) bool { return c.expired(p.Expires) })
	for i := range passwords { // a known password does not wait for the hash of the account's other one
		if p := &passwords[i]; c.hashes.isRight(&p.Password, given.Secret) {
			return c.prove(ctx, p.Credential)
		}
	}
	if !counted && c.hashes.isGuess(passwords, given.Secret) {
		return nil, errGuess
	}
	for i := range passwords {
		p := &passwords[i]
		if right, err := c.hashes.matches(ctx, &p.Password, given); err != nil {
			return nil, err
		} else if right {
			return c.prove(ctx, p.Credential)
		}
	}
	return nil, sdk.ErrWrongLogin
}

func (c *Checker) expired(at int64) bool { return at != 0 && at <= c.cfg.Now().UnixMilli() }

func (c *Checker) findToken(hash []byte) (token *access.Token, credential string) {
	c.cfg.Store.View(func(s *fsm.State) { token, credential = s.Accounts.FindToken(hash) })
	return token, credential
}

func (c *Checker) checkToken(ctx context.Context, given *sdk.Credentials) ([]sdk.Identity, error) {
	hash := access.HashToken(given.Secret)
	switch token, credential := c.findToken(hash); {
	case token == nil || c.expired(token.Expires):
		return nil, wrong{fmt.Errorf("the token %s is unknown, was revoked or has expired", access.TokenID(hash))}
	case given.User != "" && given.User != token.Account:
		return nil, wrong{fmt.Errorf("the token %s belongs to another account", token.ID)}
	default:
		return c.prove(ctx, credential)
	}
}

// prove returns the identities for a credential whose secret and date are right. If it is suspended, the clock may just have
// been corrected, so prove first has the cluster check the date again.
func (c *Checker) prove(ctx context.Context, credential string) ([]sdk.Identity, error) {
	who := accounts.Proves(credential)
	valid := func(s *fsm.State) bool { return s.Accounts.Valid(who) }
	due := func(s *fsm.State) bool { return !valid(s) && s.Accounts.Schedule().Due(c.cfg.Now().UnixMilli(), 0) }
	if store.Get(c.cfg.Store, due) {
		if err := c.cfg.Record(ctx, &accounts.Change{Expire: true}); err != nil {
			return nil, err
		}
	}
	if !store.Get(c.cfg.Store, valid) {
		return nil, wrong{errors.New("the password or token was revoked, or has expired by the leader's clock")}
	}
	return who, nil
}

// wrong is sdk.ErrWrongLogin with a cause for the log.
type wrong struct{ cause error }

func (w wrong) Error() string   { return w.cause.Error() }
func (w wrong) Unwrap() []error { return []error{sdk.ErrWrongLogin, w.cause} }

var errTokenRefused = errors.New("the token is refused")

// checkProviderToken verifies the token of a provider, and records it at its first use. From then on it is a token like the
// others: the cluster lists it, can revoke it, and ends its connections when it expires.
func (c *Checker) checkProviderToken(ctx context.Context, secret string) ([]sdk.Identity, error) {
	if c.cfg.VerifyToken == nil || strings.Count(secret, ".") != 2 {
		return nil, wrong{fmt.Errorf("%w: it is none of Grove, and %w", errTokenRefused, ErrNoProvider)}
	}
	user, err := c.cfg.VerifyToken(ctx, secret)
	switch {
	case errors.Is(err, sdk.ErrNotServing), ctx.Err() != nil && err != nil:
		return nil, err
	case err != nil:
		return nil, wrong{fmt.Errorf("%w: %w", errTokenRefused, err)}
	case c.expired(user.Expires.UnixMilli()):
		return nil, wrong{fmt.Errorf("%w: it has expired", errTokenRefused)}
	case user.OnlyIfNamed && !c.named.admit(&user):
		return nil, wrong{fmt.Errorf("%w: no entry of the provider's roles and no ACL names sasl:%.300s outside spaces", errTokenRefused, user.Name)}
	}
	// Base64 has several spellings for one signature, and a revoked token must not return in another.
	signed := secret[:strings.LastIndexByte(secret, '.')]
	want := &accounts.External{
		Name: user.Name, Hash: access.HashToken(signed), Roles: slices.Compact(slices.Sorted(slices.Values(user.Roles))),
		Expires: user.Expires.UnixMilli(),
	}
	token, credential := c.findToken(want.Hash)
	if token == nil || !token.Revoked && (token.Account != want.Name || !slices.Equal(token.Roles, want.Roles)) {
		if err := c.cfg.Record(ctx, &accounts.Change{External: want}); errors.Is(err, sdk.ErrNotServing) || ctx.Err() != nil && err != nil {
			return nil, err
		} else if err != nil {
			return nil, wrong{fmt.Errorf("%w: %w", errTokenRefused, err)}
		}
		token, credential = c.findToken(want.Hash)
	}
	if token == nil || token.Revoked || !token.External {
		return nil, wrong{fmt.Errorf("%w: it was revoked", errTokenRefused)}
	}
	return accounts.Proves(credential), nil
}
