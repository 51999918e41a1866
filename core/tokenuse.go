package core

import (
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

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
		wanted = s.Level.Has(feature.UserLimits) && s.Accounts.Counts().Tokens >= accounts.ManyTokens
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
