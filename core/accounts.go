package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// AccountCounts says how many accounts, administrators, roles, tokens and spaces a cluster has.
type AccountCounts = accounts.Counts

// AccountCounts counts the entries as far as this node has applied its log.
func (n *Node) AccountCounts() AccountCounts {
	return store.Get(n.store, func(s *fsm.State) AccountCounts { return s.Accounts.Counts() })
}

// IsAdministrator reports whether a user has the role admin, or the configuration makes it a superuser.
func (n *Node) IsAdministrator(user string) bool {
	return n.logins.cfg.isSuper(sdk.Identity{Scheme: sdk.SchemeSASL, ID: user}) ||
		store.Get(n.store, func(s *fsm.State) bool { return s.Accounts.HasAdminRole(user) })
}

// Access carries out a request about accounts, roles, tokens or spaces in the name of an operator, and audits it. A list
// has one page. The error is that of the reply.
func (n *Node) Access(ctx context.Context, by sdk.Operator, request access.Request) (access.Reply, error) {
	wanted := needData
	if request.Do == access.Self {
		wanted = needAccounts
	}
	if err := n.mayAnswer(ctx, wanted); err != nil {
		reply := access.Reply{Code: sdk.CodeConnectionLoss, Error: err.Error()}
		return reply, refusedAccess{err, reply.Err()}
	}
	by.Identities = n.logins.complete(by.Identities)
	reply := n.control.Access(ctx, by, control.AccessRequest{Request: request}).Reply
	return reply, reply.Err()
}

// refusedAccess is the error of a member that may not answer. It also wraps the error of the reply, which has the code.
type refusedAccess struct {
	error
	ofReply error
}

func (r refusedAccess) Unwrap() []error { return []error{r.error, r.ofReply} }

// changeTimeout limits the wait until this server has applied a change of the accounts.
const changeTimeout = 10 * time.Second

// accountEditor puts the changes of the accounts into the log, and answers requests about them.
type accountEditor struct {
	cfg        *Config
	store      *store.Store
	proposer   *proposer
	leadership *leadership
	levels     *levelRaiser
	catchUp    func(wait bool)
	use        *gate.SpaceUse
	shortage   func() string
	memory     func() int64 // returns the smallest memory limit of the members, or 0
	describe   func(context.Context, accounts.Dependents) string
	pace       changePace

	mu      sync.Mutex // guards the fields below; taken after the state
	waiting map[uint64]changeWaiter
	request uint64 // number of the last one; begins with the clock, for the log may hold those of an earlier run
}

// changeWaiter waits for the outcome of a change.
type changeWaiter struct {
	by     sdk.Operator
	result chan control.AccessResult // of capacity one
}

// handle answers a request, or proposes it and waits for its outcome.
func (e *accountEditor) handle(ctx context.Context, by sdk.Operator, request *access.Request) (result control.AccessResult) {
	e.catchUp(true)
	var refusal *access.Error
	var caller access.Caller
	var dependents accounts.Dependents
	var followRoles bool
	memory := e.memory()
	e.store.View(func(s *fsm.State) {
		if request.Do.Reads() {
			result.Reply = s.Accounts.Answer(s.Tree, by.Identities, request, e.server(s))
			e.use.AddRates(result.Reply.Spaces)
		} else {
			caller = s.Accounts.Caller(by.Identities)
			followRoles = request.Do == access.AddStream && e.cfg.AccountStreams == "spaces"
			dependents = accounts.DependentsOf(s.Accounts, by.Identities, request)
			refusal = s.Accounts.Authorize(by.Identities, &caller, request)
			refusal = cmp.Or(refusal, e.checkServiceName(request),
				checkAddStream(e.cfg, by.Identities, request),
				accounts.CheckGivingWay(s.Accounts, by.Identities, request, time.Now().UnixMilli(), givesStreamsToAll(e.cfg)),
				checkStreamMemory(accounts.StreamsAfter(s.Accounts, &caller, request), streamsOfUser(e.cfg, memory), memory))
		}
	})
	if refusal == nil && !caller.Admin && !request.Do.Reads() && (len(caller.Accounts) > 0 || request.Keys != "") {
		refusal = e.admit(ctx, &caller, request)
	}
	switch {
	case refusal != nil:
		result.Reply = accounts.Failure(refusal)
	case len(result.Reply.Streams) > 0 && e.cfg.StreamProgress != nil:
		e.cfg.StreamProgress(ctx, result.Reply.Streams)
	case result.Reply.Effects != nil && len(result.Reply.Effects.Streams) > 0 && e.cfg.Consumers != nil:
		ctx, cancel := context.WithTimeout(ctx, dependentsTime)
		defer cancel()
		effects, complete := result.Reply.Effects, false
		if effects.Consumers, complete = e.cfg.Consumers(ctx, effects.Streams); complete {
			effects.Streams = nil
		}
	case !request.Do.Reads():
		ofOwner := store.Get(e.store, func(s *fsm.State) string { return accounts.WarningOfOwner(s.Accounts, request) })
		warning := strings.Trim(e.describe(ctx, dependents)+"; "+ofOwner, "; ")
		result = e.propose(ctx, by, by.Identities, &accounts.Change{Request: request, FollowRoles: followRoles})
		if warning != "" && result.Reply.Error == "" {
			result.Reply.Warning = strings.TrimPrefix(result.Reply.Warning+"; "+warning, "; ")
		}
		e.warnOfFileUser(request, &result.Reply)
	}
	return result
}

// server returns what this server adds to the rights in a state. The caller holds the state while it uses the result.
func (e *accountEditor) server(s *fsm.State) accounts.Server {
	return accounts.Server{IsSuper: e.cfg.isSuper, Listed: e.cfg.ListedFor, KeepsLease: s.KeepsLease, WhyRefused: func(who []sdk.Identity, op *sdk.Op) string {
		return gate.WhyRefused(s, who, op, e.cfg.LoginRequired, e.cfg.hasSuper() || s.Accounts.Counts().Admins > 0)
	}}
}

// admit waits for the turn of a user who is no administrator, and refuses what would take memory that the cluster lacks.
func (e *accountEditor) admit(ctx context.Context, caller *access.Caller, request *access.Request) *access.Error {
	grows := slices.Contains([]access.Action{access.AddToken, access.AddRole, access.AddAccount, access.SetStream, access.AddStream}, request.Do)
	if reason := e.shortage(); reason != "" && !request.Bound && grows {
		return &access.Error{Code: sdk.CodeSystemError, Message: reason} // a bound token lets the user log in and delete
	}
	account := string(request.Keys) // for its clients without a login
	if len(caller.Accounts) > 0 {
		account = store.Get(e.store, func(s *fsm.State) string { return accounts.UserOfAccount(s.Accounts, caller.Accounts[0]) })
	}
	if caller.Token != nil { // the thief of a token must not keep its user from revoking it
		account += "/tokens"
	}
	if err := e.pace.wait(ctx, account); err != nil {
		return &access.Error{Code: sdk.CodeOperationTimeout, Message: "the user makes too many changes at once: " + err.Error()}
	}
	return nil
}

// checkServiceName refuses a service account the name of a user of the configuration, whom the account would hide.
func (e *accountEditor) checkServiceName(request *access.Request) *access.Error {
	name := request.Name
	if request.Service && (e.cfg.hasFileUser(name) || e.cfg.isSuper(sdk.Identity{Scheme: sdk.SchemeSASL, ID: name})) {
		return &access.Error{Code: sdk.CodeNodeExists, Message: "the server's configuration has a user " + name + ": choose another name"}
	}
	return nil
}

// warnOfFileUser warns when an account no longer hides a user of the configuration with the same name.
func (e *accountEditor) warnOfFileUser(request *access.Request, reply *access.Reply) {
	if request.Do == access.RemoveAccount && reply.Error == "" && e.cfg.hasFileUser(request.Name) {
		warning := "the server's configuration also has a user " + request.Name + ", whose password works again: remove it there"
		reply.Warning = strings.TrimPrefix(reply.Warning+"; "+warning, "; ")
	}
}

// record puts a change that a login causes into the log.
func (e *accountEditor) record(ctx context.Context, change *accounts.Change) error {
	reply := e.propose(ctx, sdk.Operator{}, nil, change).Reply
	if reply.Code == sdk.CodeConnectionLoss || reply.Code == sdk.CodeNotReadOnly {
		return fmt.Errorf("%w: %s", sdk.ErrNotServing, reply.Error)
	}
	return reply.Err()
}

// maxChange limits the bytes of a change in the log.
const maxChange = 128 << 10

// propose puts a change into the log with the identities who, and waits until this server has applied it.
func (e *accountEditor) propose(ctx context.Context, by sdk.Operator, who []sdk.Identity, change *accounts.Change) control.AccessResult {
	failed := func(code sdk.Code, format string, args ...any) control.AccessResult {
		return control.AccessResult{Reply: access.Reply{Code: code, Error: fmt.Sprintf(format, args...)}}
	}
	record := txn.Txn{Kind: txn.Access, Identities: who, Access: change.Encode()}
	notServing := e.leadership.NotServing()
	if notServing == nil {
		notServing = e.levels.awaitFounding(ctx)
	}
	switch {
	case notServing != nil:
		return failed(sdk.CodeConnectionLoss, "%v", notServing)
	case len(record.Access) > maxChange:
		return failed(sdk.CodeBadArguments, "the request has %d bytes, and the limit is %d", len(record.Access), maxChange)
	}
	w := changeWaiter{by: by, result: make(chan control.AccessResult, 1)}
	e.mu.Lock()
	e.request++
	record.Request, e.waiting[e.request] = e.request, w
	e.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if e.proposer.Propose(ctx, record) == nil {
		select {
		case result := <-w.result:
			return result
		case <-ctx.Done():
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if delete(e.waiting, record.Request); len(w.result) > 0 {
		return <-w.result
	}
	return control.AccessResult{Reply: unknownOutcome}
}

var unknownOutcome = access.Reply{Code: sdk.CodeConnectionLoss, Error: access.ReasonUnconfirmed}

// applied gives a change of this server its outcome. It returns the session that waits for it, or 0. That session ends
// after its reply if its login is out of date, or a watch is silenced. The caller holds the state.
func (e *accountEditor) applied(state *fsm.State, t *txn.Txn, outcome *accounts.Outcome, hidden []sdk.Identity, silenced []*session.Served) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	w, waits := e.waiting[t.Request]
	if !waits || t.Origin != e.cfg.ID {
		return 0
	}
	delete(e.waiting, t.Request)
	outdated := !state.Accounts.Current(w.by.Identities) || len(hidden) > 0 && slices.Contains(w.by.Identities, hidden[0]) ||
		slices.ContainsFunc(silenced, func(s *session.Served) bool { return s.Info().ID == w.by.Session })
	w.result <- control.AccessResult{Reply: outcome.Reply, Outdated: outdated}
	if !outdated {
		return 0
	}
	return w.by.Session
}

// failAll answers all changes that wait, because their records may be lost.
func (e *accountEditor) failAll() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for request, w := range e.waiting {
		delete(e.waiting, request)
		w.result <- control.AccessResult{Reply: unknownOutcome}
	}
}

// expire lets the leader propose to suspend, resume or delete passwords and tokens. Apply checks their times again.
func (e *accountEditor) expire(now time.Time) {
	term := e.leadership.OwnTerm()
	due := func(s *fsm.State) bool {
		return s.Accounts.Schedule().Due(now.UnixMilli(), e.store.SteadyNow()) && !s.Migration.Follows()
	}
	if term != 0 && store.Get(e.store, due) {
		_ = e.proposer.TryInTerm(term, txn.Txn{Kind: txn.Access, Access: (&accounts.Change{Expire: true}).Encode()}) // or at the next tick
	}
}

const (
	changeRate  = 10  // changes of the accounts a second that one user may make at a member, unless it is an administrator
	changeBurst = 100 // and at once after a pause

	changeWait = 10 * time.Second // for its turn at most
)

// changePace slows down a user who changes roles or tokens in a loop. Each change makes every member look through its
// accounts or its connections, while other teams' writes wait.
type changePace struct {
	mu   sync.Mutex           // guards next
	next map[string]time.Time // by account: when its next change is due, if that is not long past
}

var errTooManyChanges = errors.New("try again later")

// wait returns when an account may make a change. It fails at once if that is far away, or with the error of ctx.
func (p *changePace) wait(ctx context.Context, account string) error {
	const interval = time.Second / changeRate
	now := time.Now()
	rested := now.Add(-changeBurst * interval)
	p.mu.Lock()
	maps.DeleteFunc(p.next, func(_ string, due time.Time) bool { return due.Before(rested) })
	due, known := p.next[account]
	if !known {
		due = rested
	}
	if due.Sub(now) > changeWait {
		p.mu.Unlock()
		return errTooManyChanges
	}
	if p.next == nil {
		p.next = make(map[string]time.Time)
	}
	p.next[account] = due.Add(interval)
	p.mu.Unlock()
	select {
	case <-time.After(due.Add(interval).Sub(now)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
