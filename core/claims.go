package core

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// claims tells the cluster to which user each session of this server belongs. A login does not wait for that: the chores
// propose each claim until the state has it. They also end a connection whose client does not log in again in time.
type claims struct {
	choreBase
	connections *connections
	added       signal
	limit       int64 // of the sessions of a user; 0: none

	mu       sync.Mutex       // guards the fields below; taken after the state and the lock of a session
	pending  map[int64]claim  // by session
	fresh    []int64          // the sessions whose pending claim was never proposed
	overdue  map[int64]bool   // the sessions that were resumed here with a deadline
	arriving map[string]int64 // by user: its pending claims that add a session
}

// claim is a login that the state may not have yet. Without a credential it gives the session to nobody.
type claim struct {
	credential string
	epoch      uint32
	adds       bool  // the state does not count the session for this user yet
	limit      int64 // that Apply checks, or 0
}

func newClaims(base choreBase, connections *connections, limit int) *claims {
	return &claims{
		choreBase: base, connections: connections, added: make(signal, 1), limit: int64(limit),
		pending: map[int64]claim{}, overdue: map[int64]bool{}, arriving: map[string]int64{},
	}
}

// Check implements gate.Claims.
func (c *claims) Check(id int64, who []sdk.Identity) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.check(id, who)
}

// Note implements gate.Claims.
func (c *claims) Note(id int64, who []sdk.Identity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.note(id, who, c.limit)
}

// Reserve implements gate.Claims.
func (c *claims) Reserve(id int64, who []sdk.Identity) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.check(id, who) != nil {
		return false
	}
	c.note(id, who, c.limit)
	return true
}

// credentials returns the credential that a session has, and the one that a login would give it. It reports false if the
// login does not take the session. The caller holds the state and mu, as for the next three methods.
func (c *claims) credentials(id int64, who []sdk.Identity) (earlier, next string, takes bool) {
	state := c.connections.state
	last, _ := state.Holdings.LoginOf(id)
	earlier, next = last.Credential, accounts.CredentialOf(who)
	if pending, waits := c.pending[id]; waits {
		earlier = pending.credential
	}
	user := access.UserOf(who)
	if next == "" && user != "" && !sdk.IsSuper(who) && state.Level.Has(feature.UserLimits) {
		next = accounts.BareName(user)
	}
	return earlier, next, (next != "" || isLoginWithoutAccount(who, earlier)) && accounts.TakesOver(next, earlier)
}

func (c *claims) check(id int64, who []sdk.Identity) error {
	earlier, next, takes := c.credentials(id, who)
	user := accounts.UserOfCredential(next)
	held := c.connections.state.Holdings.Of(user).Sessions + c.arriving[user]
	if c.limit == 0 || held < c.limit || !takes || user == accounts.UserOfCredential(earlier) || sdk.IsSuper(who) {
		return nil
	}
	return c.overLimit(user)
}

func (c *claims) note(id int64, who []sdk.Identity, limit int64) {
	state := c.connections.state
	registration := state.Sessions.Get(id)
	if registration == nil || !state.Level.Has(feature.Holdings) {
		return
	}
	if state.HasLoginDeadline(id) {
		c.overdue[id] = true
	}
	_, credential, takes := c.credentials(id, who)
	last, _ := state.Holdings.LoginOf(id)
	user := accounts.UserOfCredential(credential)
	next := claim{credential: credential, epoch: registration.Epoch, adds: user != "" && user != accounts.UserOfCredential(last.Credential)}
	if next.adds && !sdk.IsSuper(who) && state.Level.Has(feature.UserLimits) {
		next.limit = limit
	}
	earlier, waits := c.pending[id]
	if !takes || waits && earlier == next || !waits && next.isSettled(state, id) {
		return
	}
	c.uncount(id)
	if next.adds {
		c.arriving[user]++
	}
	c.pending[id], c.fresh = next, append(c.fresh, id)
	c.added.send()
}

// uncount takes the pending claim of a session out of those that arrive.
func (c *claims) uncount(id int64) {
	pending := c.pending[id]
	if !pending.adds {
		return
	}
	pending.adds = false
	c.pending[id] = pending
	user := accounts.UserOfCredential(pending.credential)
	c.arriving[user]--
	if c.arriving[user] == 0 {
		delete(c.arriving, user)
	}
}

func (c *claims) overLimit(user string) error {
	return fmt.Errorf("%w: %s has %d sessions, which is the limit session.max_per_user", sdk.CodeQuotaExceeded, user, c.limit)
}

// applied acts on a claim that the state has got, and ends the connection of a session beyond the limit. The caller holds
// the write lock of the state.
func (c *claims) applied(id int64) {
	state := c.connections.state
	last, _ := state.Holdings.LoginOf(id)
	if served := c.connections.served[id]; served != nil && accounts.IsSurplus(last.Credential) {
		served.End(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, c.overLimit(accounts.UserOfCredential(last.Credential))))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[id].isSettled(state, id) {
		c.uncount(id)
	}
}

// isLoginWithoutAccount reports whether identities without a credential take a session from its last login: those of a user
// of a file or of Kerberos do. So does a superuser of the configuration, unless it may still show another user's secret.
func isLoginWithoutAccount(who []sdk.Identity, last string) bool {
	bySASL := slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSASL })
	return bySASL || sdk.IsSuper(who) && !accounts.IsSecret(last)
}

// noteAll claims the sessions whose clients have logged in at a lower feature level, also beyond the limit. The caller
// holds the state.
func (c *claims) noteAll() {
	for id, served := range c.connections.served {
		who := served.Identities()
		c.mu.Lock()
		c.note(id, who, 0)
		c.mu.Unlock()
	}
}

// isSettled reports whether a record of the claim would change nothing of importance.
func (c claim) isSettled(state *fsm.State, id int64) bool {
	last, _ := state.Holdings.LoginOf(id)
	if state.Sessions.Get(id) == nil || last.Epoch > c.epoch || !accounts.TakesOver(c.credential, last.Credential) {
		return true
	}
	return last.Credential == c.credential && (last.Deadline == 0 || !state.Accounts.Valid(accounts.Proves(c.credential)))
}

// proposeFresh proposes the new claims.
func (c *claims) proposeFresh() {
	c.mu.Lock()
	var records []txn.Txn
	for _, id := range c.fresh {
		if claim, waits := c.pending[id]; waits {
			records = append(records, claim.record(id))
		}
	}
	c.fresh = nil
	c.mu.Unlock()
	for _, record := range records {
		_ = c.proposer.try(record) // or at the next tick
	}
}

func (c claim) record(id int64) txn.Txn {
	record := txn.Txn{Kind: txn.Claim, Session: id, Epoch: c.epoch}
	if c.limit > 0 {
		record.Kind, record.Ceiling = txn.Admit, c.limit
	}
	if c.credential != "" {
		record.Identities = []sdk.Identity{{Scheme: sdk.SchemeCredential, ID: c.credential}}
	}
	return record
}

// tick proposes the claims again that the state lacks, and ends the connections whose deadline has passed.
func (c *claims) tick() {
	var late []int64
	c.store.View(func(s *fsm.State) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for id, claim := range c.pending {
			if claim.isSettled(s, id) {
				c.uncount(id)
				delete(c.pending, id)
			}
		}
		c.fresh = slices.Collect(maps.Keys(c.pending))
		for id := range c.overdue {
			switch last, _ := s.Holdings.LoginOf(id); {
			case last.Deadline == 0:
				delete(c.overdue, id)
			case c.store.SteadyNow() >= last.Deadline && c.pending[id] == claim{}:
				late = append(late, id)
				delete(c.overdue, id)
			}
		}
	})
	c.proposeFresh()
	for _, id := range late {
		c.connections.end(id, errRevoked) // Apply refuses its return, so the session expires
	}
}
