package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/login"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var _ sdk.Authenticator = (*Node)(nil)

// ProviderUser is the user that the token of an OpenID Connect provider proves; see Config.VerifyToken.
type ProviderUser = login.ProviderUser

// LogIn implements sdk.Authenticator. A member without recent data calls no login wrong, because the password or the token
// may be newer than its state.
func (n *Node) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	switch {
	case !n.isStarting():
	case !n.logins.isOfFileUser(c):
		if err := n.mayAnswer(ctx, needAccounts); err != nil {
			return nil, err
		}
	case n.startsAlone(): // the caller's next request needs the start, but operators must reach a member whose start is long
		briefly, cancel := context.WithTimeout(ctx, sdk.OutageDelay)
		defer cancel()
		_ = n.awaitStart(briefly)
	}
	if err := n.opener.firstAdmin.ensureFor(ctx, c.User); err != nil {
		return nil, err
	}
	who, err := n.logins.checker.LogIn(ctx, c)
	if errors.Is(err, sdk.ErrWrongLogin) && !n.isRetired() {
		return nil, cmp.Or(n.refusal(needRecentData), err)
	}
	return who, err
}

// Identities returns the identities of a client with all that follows from them now, such as that of a superuser.
func (n *Node) Identities(who []sdk.Identity) []sdk.Identity {
	return tree.WithoutListedMarks(n.logins.complete(who))
}

// AwaitRights implements sdk.Authenticator.
func (n *Node) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (rights sdk.Rights, err error) {
	if err := n.mayAnswer(ctx, needAccounts); err != nil {
		return rights, err
	}
	release := n.chores.tokens.use.hold(who)
	defer release()
	for reader := n.logins.newReader(who); ; {
		changed := n.logins.changed.wait()
		n.store.View(func(s *fsm.State) {
			err = reader.refresh(s)
			if err == nil && (rights.Version == 0 || rights.Changes != n.logins.rightsVersion) {
				rights = s.Accounts.AllRights(reader.who)
				rights.Changes = n.logins.rightsVersion
			}
		})
		if err != nil || rights.Version != known {
			return rights, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return sdk.Rights{}, ctx.Err()
		}
	}
}

// SASLSecret is a secret of DIGEST-MD5, and the identity that it proves. A session that gets the identity in an OpSASL
// also gets sasl:NAME.
type SASLSecret struct {
	Secret []byte // the MD5 hash of the user, the realm and the password
	Proves sdk.Identity
}

// SASLSecrets returns the secrets of those passwords of an account that work with DIGEST-MD5, and whether the account
// exists.
func (n *Node) SASLSecrets(user string) (secrets []SASLSecret, exists bool) {
	var passwords []accounts.Password
	n.store.View(func(s *fsm.State) { passwords, exists = s.Accounts.Passwords(user) })
	for _, p := range passwords {
		if p.SASL != nil && p.Suspended == 0 && (p.Expires == 0 || p.Expires > n.cfg.now().UnixMilli()) {
			secrets = append(secrets, SASLSecret{p.SASL, sdk.Identity{Scheme: sdk.SchemeCredential, ID: p.Credential}})
		}
	}
	return secrets, exists
}

// Revoke ends the connections, feeds and snapshots of this node that have one of these identities. Call it when the
// configuration has changed what proves them. The sessions stay, and clients can log in again.
func (n *Node) Revoke(identities []sdk.Identity) {
	n.store.Update(func(m *fsm.Machine) {
		n.logins.revoke(identities)
		n.logins.disconnect(&m.State, 0, identities)
		n.feeds.wake()
	})
}

// CheckLogin calls check, with which a frontend checks a password itself. It returns the identities from check with a
// credential, or nil if there are none. Like those from LogIn, they stop working when Revoke names one of them.
func (n *Node) CheckLogin(check func() []sdk.Identity) []sdk.Identity {
	return n.logins.revocations.Check(check)
}

// ListedClient returns the identity by which Node.Revoke finds the clients of a name that Config.ListedFor had for a root.
func ListedClient(root, commonName string) sdk.Identity { return tree.ListedMark(root, commonName) }

// Revocations returns the number of the last revocation of one of these identities, or 0, and that of the last of all.
// Only a program that checks passwords itself needs them: the identities from LogIn stop working after their revocation.
func (n *Node) Revocations(who []sdk.Identity) (theirs, all uint64) {
	theirs = n.logins.revocations.LastAfter(0, who)
	return theirs, n.logins.revocations.Count()
}

var errRevoked = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, sdk.ErrRevoked)

// logins takes away what a client has got by a login, when that login has ended. Apply and every read check the credentials
// of accounts themselves. Ending the connections also stops what only ACLs protect, and tells the clients.
type logins struct {
	cfg         *Config
	store       *store.Store
	checker     *login.Checker
	exchange    *login.Exchange
	revocations *login.Revocations // changes only under the lock of the state
	connections *connections
	watchers    watchRights
	endSessions func(ids []int64) // does not wait
	changed     change            // the accounts have changed, or an identity was revoked

	rightsVersion uint64 // grows when the rights of a client may have changed; the lock of the state guards it
	rightsLog     rightsLog
}

// isOfFileUser reports whether a login has the password of a user of the configuration whom no known account hides.
func (l *logins) isOfFileUser(c sdk.Credentials) bool {
	if c.Link != (sdk.Identity{}) || c.Keys != "" || access.IsAnyToken(c.Secret) || !l.cfg.hasFileUser(c.User) {
		return false
	}
	return store.Get(l.store, func(s *fsm.State) bool {
		_, hidden := s.Accounts.Passwords(c.User)
		return !hidden
	})
}

// complete returns the identities of a client with all that follows from them. It returns none if this member has
// revoked the login.
func (l *logins) complete(who []sdk.Identity) []sdk.Identity {
	if !l.revocations.Holds(who) {
		return nil
	}
	return store.Get(l.store, func(s *fsm.State) []sdk.Identity { return l.completeIn(s, login.WithoutLocal(who)) })
}

// completeIn adds what the accounts and the configuration say of a client. The caller holds the state.
func (l *logins) completeIn(s *fsm.State, who []sdk.Identity) []sdk.Identity {
	return accounts.Listed(l.cfg.ListedFor).Mark(s.Accounts, s.Accounts.Complete(who, l.cfg.isSuper))
}

// revoke ends the logins that have one of these identities now, and wakes those who wait for rights. The caller holds the
// state.
func (l *logins) revoke(identities []sdk.Identity) {
	if len(identities) > 0 {
		l.revocations.Revoke(identities)
		l.rightsVersion++ // the configuration may have other superusers
	}
	l.changed.signal()
}

// hiddenBy returns the identity of the file user that a new account hides, if there is one.
func (l *logins) hiddenBy(outcome *accounts.Outcome) []sdk.Identity {
	if outcome.Added == "" || !l.cfg.hasFileUser(outcome.Added) {
		return nil
	}
	return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: outcome.Added}}
}

// applied acts on a change of the accounts. It spares one session, which waits for its reply. The caller holds the state.
func (l *logins) applied(state *fsm.State, outcome *accounts.Outcome, hidden []sdk.Identity, silenced []*session.Served, spared int64) {
	for _, s := range silenced {
		if s.Info().ID != spared {
			s.End(errRevoked)
		}
	}
	if outcome.OtherRights {
		l.rightsVersion++
		l.rightsLog.add(state.Zxid, outcome.Audience)
	}
	l.revoke(hidden)
	if outcome.Logins || len(hidden) > 0 {
		l.disconnect(state, spared, hidden)
	}
	if len(outcome.Removed) > 0 { // its clients could otherwise return without a login, and keep their locks
		l.endSessions(l.connections.sessionsOf(func(id int64, who []sdk.Identity) bool {
			lost := func(account string) bool { return state.Accounts.LostAccount(who, account) }
			return id != spared && slices.ContainsFunc(outcome.Removed, lost)
		}))
	}
}

// disconnect ends the connections whose logins are out of date, or that have one of some identities. The caller holds the
// state.
func (l *logins) disconnect(state *fsm.State, spared int64, identities []sdk.Identity) {
	revoked := make(map[sdk.Identity]bool, len(identities))
	for _, id := range identities {
		revoked[id] = true
	}
	for _, c := range l.connections.byID {
		who := c.Identities()
		if c.Info().ID != spared && (!state.Accounts.Current(who) || slices.ContainsFunc(who, func(id sdk.Identity) bool { return revoked[id] })) {
			c.End(errRevoked)
		}
	}
}

// readerLogin has the identities of a feed or a snapshot. One goroutine uses it at a time.
type readerLogin struct {
	all   *logins
	given []sdk.Identity
	since uint64         // the number of revocations when the reader began
	who   []sdk.Identity // given, and all that follows from it now; never nil after refresh
	seen  [2]uint64      // the number of revocations and the version of the accounts at the last refresh
}

// newReader returns the login of a reader. It drops a super identity that rests on a role, and finds it again each time.
func (l *logins) newReader(who []sdk.Identity) *readerLogin {
	given := slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSuper && id != sdk.Super })
	return &readerLogin{all: l, given: given, since: l.revocations.Count()}
}

// refresh updates the reader's identities, and returns sdk.ErrRevoked if its login has ended. The caller holds the state.
func (r *readerLogin) refresh(state *fsm.State) error {
	now := [2]uint64{r.all.revocations.Count(), state.Accounts.Version()}
	if r.who != nil && now == r.seen {
		return nil
	}
	who := login.WithoutLocal(r.given)
	if !state.Accounts.Valid(who) || !r.all.revocations.Holds(r.given) || r.all.revocations.LastAfter(r.since, who) > 0 {
		return sdk.ErrRevoked
	}
	mark := slices.IndexFunc(r.who, tree.IsListedMark)
	if mark >= 0 && r.all.revocations.LastAfter(r.seen[0], r.who[mark:mark+1]) > 0 {
		return sdk.ErrRevoked
	}
	r.who, r.seen = append([]sdk.Identity{}, r.all.completeIn(state, who)...), now
	return nil
}
