package core

import (
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// claims tells the cluster to which user each session of this server belongs. A login does not wait for that: the chores
// propose each claim until the state has it. They also end a connection whose client does not log in again in time.
type claims struct {
	choreBase
	connections *connections
	added       signal

	mu      sync.Mutex      // guards the fields below; taken after the state and the lock of a session
	pending map[int64]claim // by session
	fresh   []int64         // the sessions whose pending claim was never proposed
	overdue map[int64]bool  // the sessions that were resumed here with a deadline
}

// claim is a login that the state may not have yet. Without a credential it gives the session to nobody.
type claim struct {
	credential string
	epoch      uint32
}

func newClaims(base choreBase, connections *connections) *claims {
	return &claims{choreBase: base, connections: connections, added: make(signal, 1), pending: map[int64]claim{}, overdue: map[int64]bool{}}
}

// note takes the identities that the connection of a session has now. The caller holds the state.
func (c *claims) note(id int64, who []sdk.Identity) {
	state := c.connections.state
	registration := state.Sessions.Get(id)
	if registration == nil || state.Accounts.Version() == 0 || !state.Level.Has(feature.Holdings) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if state.HasLoginDeadline(id) {
		c.overdue[id] = true
	}
	next := claim{accounts.CredentialOf(who), registration.Epoch}
	earlier, waits := c.pending[id]
	if !waits {
		last, _ := state.Holdings.LoginOf(id)
		earlier.credential = last.Credential
	}
	if next.credential == "" && !isLoginWithoutAccount(who, earlier.credential) || !accounts.TakesOver(next.credential, earlier.credential) {
		return
	}
	if waits || !next.isSettled(state, id) {
		c.pending[id], c.fresh = next, append(c.fresh, id)
		c.added.send()
	}
}

// isLoginWithoutAccount reports whether identities without a credential take a session from its last login: those of a user
// of a file or of Kerberos do. So does a superuser of the configuration, unless it may still show another user's secret.
func isLoginWithoutAccount(who []sdk.Identity, last string) bool {
	bySASL := slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSASL })
	return bySASL || sdk.IsSuper(who) && !accounts.IsSecret(last)
}

// noteAll claims the sessions whose clients have logged in below feature level 5. The caller holds the state.
func (c *claims) noteAll() {
	for id, served := range c.connections.served {
		c.note(id, served.Identities())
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
		maps.DeleteFunc(c.pending, func(id int64, claim claim) bool { return claim.isSettled(s, id) })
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
