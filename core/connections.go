package core

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/admin/frontends"
	"github.com/grove-coordination/grove/core/admit/contention"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/leasetime"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/core/watch/resume"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// connections holds the sessions that this server serves, and their watches. They change together with the replicated
// state.
//
// The write lock of the state guards all fields. Holders of the read lock also need mu, which is taken after the lock of a
// session. Methods that say "the caller holds the state" mean the write lock, unless they take mu.
type connections struct {
	state      *fsm.State
	stateLock  *sync.RWMutex
	resume     *resume.Service
	plugins    *frontends.Names
	maxWatches int // of one session

	mu      sync.Mutex
	served  map[int64]*session.Served    // by session
	readers map[*session.Served]struct{} // sessions that only read, which no other node knows
	byID    map[watch.ID]connection      // both kinds
	lastID  watch.ID
	watch   *watch.Table
	owners  map[int64][]sdk.Identity // whose the sessions are that this node has served last, and whose connection has ended
}

// connection is a served session with its gate.
type connection struct {
	*session.Served
	gate     *gate.Session
	extended bool // see extendedWatches
}

func newConnections(s *store.Store, maxWatches int) *connections {
	c := &connections{maxWatches: maxWatches, readers: make(map[*session.Served]struct{})}
	c.state, c.stateLock = s.Shared()
	c.reset(nil)
	return c
}

// reset ends all connections, and forgets their watches. The caller holds the state.
func (c *connections) reset(why error) {
	for _, served := range c.served {
		served.End(why)
	}
	c.endReaders(why)
	for _, old := range c.byID {
		old.gate.Watches(0)
	}
	c.served, c.byID = make(map[int64]*session.Served), make(map[watch.ID]connection)
	c.watch, c.owners = watch.New(), make(map[int64][]sdk.Identity)
}

// view calls read with the read lock of the state and mu held.
func (c *connections) view(read func()) {
	c.stateLock.RLock()
	defer c.stateLock.RUnlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	read()
}

// add registers the connection that connect makes for a new id. The caller holds the state.
func (c *connections) add(gated *gate.Session, connect func(id uint64) *session.Served) *session.Served {
	c.lastID++
	s := connect(uint64(c.lastID))
	c.byID[c.lastID] = connection{Served: s, gate: gated}
	if info := s.Info(); info.ReadOnly {
		c.readers[s] = struct{}{}
	} else {
		c.served[info.ID] = s
	}
	return s
}

// supersede ends the earlier connection of a session that was resumed. The caller holds the state.
func (c *connections) supersede(id int64) {
	delete(c.owners, id)
	if old := c.served[id]; old != nil {
		old.End(fmt.Errorf("%w: its client has resumed it on another connection", sdk.ErrSessionClosed))
		delete(c.served, id)
		c.resume.Superseded(old)
	}
}

// writer returns the connection that waits for the outcome of a write, or nil. The caller holds the state.
func (c *connections) writer(t *txn.Txn) *session.Served {
	if served := c.served[t.Session]; served != nil && served.Epoch() == t.Epoch {
		return served
	}
	return nil
}

// client returns the client of a session. It reports false if another server has served the session last, or if this one
// has restarted since. The caller holds the state.
func (c *connections) client(id int64) (who []sdk.Identity, known bool) {
	if served := c.served[id]; served != nil {
		return served.Identities(), true
	}
	who, known = c.owners[id]
	return who, known
}

// sessionsOf returns the sessions whose clients match, of those that this server has served last. The caller holds the
// state.
func (c *connections) sessionsOf(match func(id int64, who []sdk.Identity) bool) (ids []int64) {
	for _, id := range slices.Concat(slices.Collect(maps.Keys(c.served)), slices.Collect(maps.Keys(c.owners))) {
		if who, _ := c.client(id); match(id, who) {
			ids = append(ids, id)
		}
	}
	return ids
}

// takeOwner returns the client of a session that ends, or nil if this server does not know it. The caller holds the state.
func (c *connections) takeOwner(id int64) []sdk.Identity {
	who, _ := c.client(id)
	delete(c.owners, id)
	return who
}

// leave forgets a connection that has ended, and records how far its client has read. The caller holds the state as a
// reader.
func (c *connections) leave(s *session.Served) {
	upTo, all := s.ReadUpTo() // takes the lock of the session, which comes before mu
	who := s.Identities()     // likewise
	c.mu.Lock()
	defer c.mu.Unlock()
	info, id := s.Info(), watch.ID(s.Watch())
	lives := !info.ReadOnly && c.state.Sessions.Get(info.ID) != nil
	if upTo != 0 && lives && c.byID[id].Served == s { // after a reset the state has changes of which the connection got no events
		persistent, recursive := c.watch.Stays(id)
		c.resume.Record(info.ID, resume.Progress{Zxid: upTo, Persistent: persistent, Recursive: recursive, Complete: all})
	}
	c.resume.Disconnected(s)
	delete(c.readers, s)
	if info.ReadOnly && c.state.Sessions.Get(info.ID) == nil { // no record will end this session
		c.plugins.Set(info.ID, "", "")
	}
	if c.served[info.ID] == s {
		delete(c.served, info.ID)
		if lives {
			c.owners[info.ID] = firstIdentities(who)
		}
	}
	c.dropWatches(id)
}

// firstIdentities returns the identities that fit into 2 KiB. A client can leave many sessions behind, and no budget
// counts them.
func firstIdentities(who []sdk.Identity) []sdk.Identity {
	bytes := 0
	for i, identity := range who {
		if bytes += len(identity.ID); bytes > 2<<10 {
			return slices.Clone(who[:i])
		}
	}
	return who
}

// with calls use with the connection of a session, or with nil. use must not take the lock of the session.
func (c *connections) with(id int64, use func(*session.Served)) { c.view(func() { use(c.served[id]) }) }

// find returns the connection of a session, or nil.
func (c *connections) find(id int64) (found *session.Served) {
	c.with(id, func(s *session.Served) { found = s })
	return found
}

// serves reports whether a session is connected to this server.
func (c *connections) serves(id int64) bool { return c.find(id) != nil }

// end ends the connection of a session, if there is one.
func (c *connections) end(id int64, why error) {
	if s := c.find(id); s != nil {
		s.End(why)
	}
}

// list returns all connections but the read-only ones.
func (c *connections) list() (all []*session.Served) {
	c.view(func() { all = slices.Collect(maps.Values(c.served)) })
	return all
}

// endReaders ends the sessions that only read. The caller holds the state.
func (c *connections) endReaders(why error) {
	for reader := range c.readers {
		reader.End(why)
	}
}

// sessionCore answers the reads of the sessions that this server serves, and proposes their writes. The interfaces in
// core/session say what each method promises.
type sessionCore struct {
	*leasetime.Asker

	cfg         *Config
	state       *fsm.State
	lock        *sync.RWMutex // of the state
	connections *connections
	resume      *resume.Service
	proposer    *proposer
	contention  *contention.Queue
	audit       auditor
	counts      *counts

	listing sync.Mutex     // held while a long list of children is prepared; taken before the state
	judging sync.WaitGroup // what sessions have judged beside their connections; none begins once all are ended
}

// gatedCore is the session.Core of one connection.
type gatedCore struct {
	*sessionCore
	*gate.Session
}

// RLock implements session.State.
func (c *sessionCore) RLock() { c.lock.RLock() }

// TryRLock implements session.State.
func (c *sessionCore) TryRLock() bool { return c.lock.TryRLock() }

// RUnlock implements session.State.
func (c *sessionCore) RUnlock() { c.lock.RUnlock() }

// Zxid implements session.State.
func (c *sessionCore) Zxid() int64 { return c.state.Zxid }

// Leave implements session.State.
func (c *sessionCore) Leave(s *session.Served) {
	c.contention.Done(s.Info().ID)
	c.connections.leave(s)
}

// Prepare implements session.Reader. It collects and sorts a long list of children, so that Read does not have to while it
// holds the state.
func (c *sessionCore) Prepare(who []sdk.Identity, op *sdk.Op) {
	c.lock.RLock()
	tr := c.state.Tree // restoring a snapshot replaces it
	_, acl, _, _ := tr.Get(op.Path)
	ready := tr.Ready(op) || !c.state.Accounts.Permits(acl, who, cmp.Or(op.Path, "/"), sdk.PermRead)
	c.lock.RUnlock()
	if !ready {
		c.listing.Lock()
		defer c.listing.Unlock()
		tr.Prepare(op, c.lock, c.lock.RLocker())
	}
}

// CatchUp implements session.State.
func (c *sessionCore) CatchUp(wait bool) { c.proposer.log.CatchUp(wait) }

// Weigh implements session.Reader.
func (c *sessionCore) Weigh(op *sdk.Op) (data, names int) {
	switch op.Kind {
	case sdk.OpGetData, sdk.OpGetNode:
		stat, _ := c.state.Tree.Stat(op.Path)
		data = int(stat.DataLength)
	case sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpFilteredList:
		stat, _ := c.state.Tree.Stat(op.Path)
		names = int(stat.NumChildren)
	case sdk.OpListChildren:
		stat, _ := c.state.Tree.Stat(op.Path)
		_, bytes := c.state.Tree.Extent(op.Path)
		data, names = int(min(bytes, sdk.MaxPageBytes)), int(min(stat.NumChildren, sdk.MaxPage))
	}
	return data, names
}

// Read implements session.Reader. A read that fails sets no watch, except exists on a node that does not exist.
func (c *sessionCore) Read(s *session.Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	if c.state.Migration.Phase == fsm.PhaseCopying { // the tree has only a part of the ensemble's data
		return sdk.Result{}, sdk.CodeSystemError
	}
	c.counts.reads.Add(1)
	if op.Kind == sdk.OpGetEphemerals {
		return sdk.Result{Children: slices.DeleteFunc(c.state.Tree.EphemeralsBelow(s.Info().ID, op.Path), func(path string) bool {
			most, _ := c.state.Accounts.Rights(who, path) // the session may have come back with another login
			return most == 0
		})}, sdk.OK
	}
	if op.Kind == sdk.OpMultiRead {
		result, ok := extendedWatches{c.connections}.readMarker(s, who, op)
		if ok {
			return result, sdk.OK
		}
	}
	result, code := c.state.Tree.Read(who, op)
	if code == sdk.CodeNoAuth {
		result.Refusal = c.state.Accounts.Explain(c.state.Tree, who, op, &result, code)
	}
	c.setWatch(s, op, code)
	if op.Kind == sdk.OpKeeperMultiRead {
		for i := range result.Multi {
			c.setWatch(s, &op.Ops[i], result.Multi[i].Code)
		}
	}
	return result, code
}

// setWatch sets the watch that a read asks for, if its outcome allows that. The caller holds the state.
func (c *sessionCore) setWatch(s *session.Served, op *sdk.Op, code sdk.Code) {
	if op.Watch && op.Kind != sdk.OpGetLease && (code == sdk.OK || op.Kind == sdk.OpExists && code == sdk.CodeNoNode) {
		c.connections.addWatch(s, watchKind(op.Kind), op.Path)
	}
}

// Watch implements session.Watcher.
func (c *sessionCore) Watch(s *session.Served, op *sdk.Op) sdk.Code {
	return c.connections.changeWatches(s, op)
}

// ResumeWatches implements session.Watcher. One-shot watches are compared with the state when the client's turn comes.
// Package resume finds the events that persistent and recursive watches have missed.
func (c *sessionCore) ResumeWatches(ctx context.Context, s *session.Served, who []sdk.Identity, w *sdk.Watches) func(func(*sdk.Event)) {
	var replay *resume.Replay
	after, extended := takeMarker(w)
	switch {
	case len(w.Persistent)+len(w.Recursive) == 0:
	case extended:
		replay = c.resume.PrepareAfter(ctx, s, who, w, after)
	default:
		replay = c.resume.Prepare(ctx, s, who, w)
	}
	return func(tell func(*sdk.Event)) {
		if extended {
			tell(extendedWatches{c.connections}.enable(s, who))
		}
		c.connections.resumeList(s, who, watch.DataList, w.Data, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.ExistList, w.Exist, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.ChildList, w.Child, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.PersistentList, w.Persistent, w.RelativeZxid, tell)
		c.connections.resumeList(s, who, watch.RecursiveList, w.Recursive, w.RelativeZxid, tell)
		if replay != nil {
			replay.Deliver(c.state, tell)
		}
	}
}

// Propose implements session.Writer.
func (c *sessionCore) Propose(record []byte) (room <-chan struct{}, err error) {
	return c.ProposeUntil(record, nil)
}

// ProposeUntil works like Propose. If the log loses the record after ended is closed, it stays lost.
func (c *sessionCore) ProposeUntil(record []byte, ended <-chan struct{}) (room <-chan struct{}, err error) {
	return c.proposer.offer(0, record, ended)
}

// Go implements session.Core.
func (c *sessionCore) Go(f func()) { c.judging.Go(f) }

// Super implements session.Core.
func (c *sessionCore) Super(identity sdk.Identity) bool { return c.cfg.isSuper(identity) }

// Digest implements session.Core.
func (c *sessionCore) Digest(credential []byte) sdk.Identity {
	return c.cfg.Digest.Identity(credential)
}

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
	if next == "" && user != "" && !sdk.IsSuper(who) {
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
	if registration == nil {
		return
	}
	if state.HasLoginDeadline(id) {
		c.overdue[id] = true
	}
	_, credential, takes := c.credentials(id, who)
	last, _ := state.Holdings.LoginOf(id)
	user := accounts.UserOfCredential(credential)
	next := claim{credential: credential, epoch: registration.Epoch, adds: user != "" && user != accounts.UserOfCredential(last.Credential)}
	if next.adds && !sdk.IsSuper(who) {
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
