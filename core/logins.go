package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/auth/login"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ProviderUser is the user that the token of an OpenID Connect provider proves; see Config.VerifyToken.
type ProviderUser = login.ProviderUser

// LogIn implements sdk.Host. A member without recent data calls no login wrong, because the password or the token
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
	if !n.isStarting() {
		if err := n.opener.firstAdmin.ensureFor(ctx, c.User); err != nil {
			return nil, err
		}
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

// AwaitRights implements sdk.Host.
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

// ErrNoProvider is for Config.VerifyToken to wrap if none of its providers has issued a token. If the client has sent a name
// too, the node then takes the text for a password.
var ErrNoProvider = login.ErrNoProvider

// maxSearchedEntries limits the ACL entries that HashedUsers looks at, because writes wait meanwhile.
const maxSearchedEntries = 20_000

// HashedUsers returns the sorted names of the accounts and of the users of the configuration for which an ACL has the
// hash of a password. That password opens the node even after the user has got another. The hashes of superusers do not
// count. It looks at the first 20,000 entries of distinct ACLs.
func (n *Node) HashedUsers() []string {
	isAccount := make(map[string]bool) // by user
	n.store.View(func(s *fsm.State) {
		tree.EachACLEntry(s.Tree, maxSearchedEntries, func(entry sdk.ACL) {
			if entry.Scheme == sdk.SchemeDigest && !n.cfg.isSuper(entry.Identity) {
				user := entry.Identity.Shown().ID
				_, isAccount[user] = s.Accounts.Passwords(user)
			}
		})
	})
	maps.DeleteFunc(isAccount, func(user string, is bool) bool { return !is && (n.cfg.HasFileUser == nil || !n.cfg.HasFileUser(user)) })
	return slices.Sorted(maps.Keys(isAccount))
}

const (
	tokenReportEvery = 5 * time.Second
	tokenReportAfter = 50 // changes of the accounts, after which a report does not wait for its time
)

// tokenUse records which tokens the clients of this server use. Many goroutines may use it at once.
type tokenUse struct {
	now func() time.Time

	mu   sync.Mutex                   // guards the fields below; taken after the state
	last map[string]accounts.TokenUse // by credential
	held map[string]int               // by credential: the clients that follow its rights, as those without a session do
}

func newTokenUse(now func() time.Time) *tokenUse {
	return &tokenUse{now: now, last: map[string]accounts.TokenUse{}, held: map[string]int{}}
}

// note records that a client uses its tokens now.
func (u *tokenUse) note(who []sdk.Identity) { u.change(who, 0) }

// hold records that a client uses its tokens until release is called.
func (u *tokenUse) hold(who []sdk.Identity) (release func()) {
	u.change(who, 1)
	return func() { u.change(who, -1) }
}

func (u *tokenUse) change(who []sdk.Identity, holders int) {
	for _, id := range who {
		if id.Scheme != sdk.SchemeCredential || !accounts.IsToken(id.ID) {
			continue
		}
		now := u.now().UnixMilli()
		u.mu.Lock()
		u.last[id.ID] = u.last[id.ID].Extended(now)
		u.held[id.ID] += holders
		if u.held[id.ID] == 0 {
			delete(u.held, id.ID)
		}
		u.mu.Unlock()
	}
}

// noteHeld records that the held tokens are in use now. The caller holds mu.
func (u *tokenUse) noteHeld() {
	now := u.now().UnixMilli()
	for credential := range u.held {
		u.last[credential] = u.last[credential].Extended(now)
	}
}

// news returns the uses that the accounts want, as the changes that report them. It forgets the tokens that have ended. The
// caller holds the state.
func (u *tokenUse) news(table *accounts.Table) (changes []accounts.Change) {
	const perChange = 100 // with the longest names, about maxChange
	u.mu.Lock()
	defer u.mu.Unlock()
	u.noteHeld()
	for credential, use := range u.last {
		wanted, works := accounts.WantsUse(table, credential, use.Last)
		if !works {
			delete(u.last, credential)
		}
		if !wanted {
			continue
		}
		if len(changes) == 0 || len(changes[len(changes)-1].Used) == perChange {
			changes = append(changes, accounts.Change{Used: map[string]int64{}})
		}
		changes[len(changes)-1].Used[credential] = use.Last
	}
	return changes
}

// tokenReporter tells the cluster which tokens are in use at this server, so that others make room at a limit.
type tokenReporter struct {
	choreBase
	connections *connections
	use         *tokenUse

	reported time.Time
	version  uint64 // of the accounts at that time
}

// noteConnected records that the connected sessions use their tokens now.
func (r *tokenReporter) noteConnected() {
	for _, served := range r.connections.list() {
		r.use.note(served.Identities())
	}
}

// report proposes the uses that the state lacks, if a report is due.
func (r *tokenReporter) report() {
	var version uint64
	var exist, wanted bool
	r.store.View(func(s *fsm.State) {
		version = s.Accounts.Version()
		exist = s.Accounts.Counts().Tokens > 0
		wanted = s.Accounts.Counts().Tokens >= accounts.ManyTokens
	})
	if time.Since(r.reported) < tokenReportEvery && version < r.version+tokenReportAfter {
		return
	}
	r.reported, r.version = time.Now(), version
	if exist {
		r.noteConnected()
	}
	var changes []accounts.Change
	r.store.View(func(s *fsm.State) { changes = r.use.news(s.Accounts) })
	if !wanted {
		return
	}
	for _, change := range changes {
		_ = r.proposer.try(txn.Txn{Kind: txn.Access, Access: change.Encode()}) // or with the next report
	}
}

// ExpiringTokens returns the long-lived tokens that the clients of a node use and that expire soon, the earliest first.
// The caller must not change their limits.
func ExpiringTokens(n *Node) (list []access.Token) {
	uses, now := n.chores.tokens.currentUses(), n.cfg.now().UnixMilli()
	n.store.View(func(s *fsm.State) {
		for credential, use := range uses {
			if k := accounts.ExpiringToken(s.Accounts, credential, use, now); k != nil {
				list = append(list, *k)
			}
		}
	})
	slices.SortFunc(list, func(a, b access.Token) int { return cmp.Or(cmp.Compare(a.Expires, b.Expires), cmp.Compare(a.ID, b.ID)) })
	return list
}

// currentUses returns the latest use of each token at this server, by credential.
func (r *tokenReporter) currentUses() map[string]accounts.TokenUse {
	r.noteConnected()
	r.use.mu.Lock()
	defer r.use.mu.Unlock()
	r.use.noteHeld()
	return maps.Clone(r.use.last)
}

// usedAmong returns the credentials from a list that are in use at this server.
func (r *tokenReporter) usedAmong(credentials []string) []string {
	uses, now := r.currentUses(), r.use.now().UnixMilli()
	return slices.DeleteFunc(slices.Clone(credentials), func(credential string) bool { return !uses[credential].IsRecent(now) })
}

// answer answers question.UsedTokens. The body and the answer are JSON lists of credentials.
func (r *tokenReporter) answer(_ context.Context, body []byte) ([]byte, error) {
	var credentials []string
	if err := json.Unmarshal(body, &credentials); err != nil {
		return nil, err
	}
	return json.Marshal(r.usedAmong(credentials))
}
