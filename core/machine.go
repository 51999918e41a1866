package core

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/capacity"
	"github.com/grove-coordination/grove/core/internal/failover"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/core/internal/prefault"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// machine passes the calls of the log to the replicated state, and the notices of the state to the parts of the server.
type machine struct{ *Node }

var (
	_ replica.Machine = machine{}
	_ fsm.Server      = machine{}
)

var decoders = sync.Pool{New: func() any { return new(fsm.Decoder) }}

// Apply implements replica.Machine: it decodes a batch, then takes the state once for all of it. A batch with a record that
// cannot be read is not applied.
func (n machine) Apply(batch []replica.Entry) error {
	decoder := decoders.Get().(*fsm.Decoder)
	defer decoders.Put(decoder)
	defer decoder.Reset()
	records, err := decoder.Decode(batch)
	if err != nil {
		return err
	}
	if len(batch) > 0 {
		n.revisions.Relieve(batch[0].Time)
	}
	arrived := session.Elapsed()
	n.store.Update(func(m *fsm.Machine) {
		m.SpareMemory = n.memory.spare.Load()
		n.backpressure.BeforeBatch(m.Feed)
		for i := range batch {
			entry, own := &batch[i], records[:len(batch[i].Records)]
			timeEntry(n.opener.stopwatch, entry.Index, arrived)
			n.counts.activity.count(own)
			n.scheduler.Applying(own, arrived)
			n.proposer.sender.Applying(entry.Records)
			if err = m.Apply(entry, own); err != nil {
				return
			}
			records = records[len(own):]
		}
		n.memory.applied(batch, m.Tree)
		n.chores.expirer.batchApplied()
		n.revisions.AfterBatch(&m.State)
		n.keys.waits.AfterBatch(m.Tree)
		n.changes.AfterBatch(m.Feed)
		n.backpressure.AfterBatch(m.Feed)
		n.feeds.wake()
	})
	n.scheduler.AfterBatch()
	return err
}

// Members implements replica.Machine: from this place in the log on, these are the members.
func (n machine) Members(members []cluster.Member) {
	n.store.Update(func(m *fsm.Machine) {
		was := m.IsMember(n.cfg.ID)
		if m.ApplyMembers(sdkMembers(members)); was && !m.IsMember(n.cfg.ID) {
			n.opener.wasRemoved.Store(true)
			n.leadership.servingChanged.signal()
		}
	})
}

func sdkMembers(members []cluster.Member) []sdk.Member {
	list := make([]sdk.Member, len(members))
	for i, m := range members {
		list[i] = sdk.Member{ID: m.ID, Addr: m.Addr, Observer: m.Observer}
	}
	return list
}

// Snapshot implements replica.Machine.
func (n machine) Snapshot() (replica.Snapshot, error) {
	snapshot, err := n.store.Capture()
	if err != nil {
		return nil, err
	}
	n.store.View(func(s *fsm.State) { n.changes.Capture(s.Feed) })
	snapshot.BeforeCompaction = func() {
		n.changes.Sync()
		n.revisions.Sync()
	}
	return snapshot, nil
}

var errRestored = fmt.Errorf("%w: %w: it has replaced its data with a snapshot of the leader", sdk.ErrSessionClosed, sdk.ErrNotServing)

// Restore implements replica.Machine. The state is replaced only when the whole snapshot could be read.
func (n machine) Restore(r io.Reader) error {
	restored, err := fsm.ReadSnapshotWithin(r, n.cfg.Feed, prefault.New().Allocate, n.memory.treeLimit())
	if err != nil {
		return err
	}
	n.store.Update(func(m *fsm.Machine) {
		m.Replace(restored)
		n.stateReplaced(errRestored)
	})
	return nil
}

// stateReplaced resets what the parts know about the old state. It disconnects every client, which then returns with its
// watches and learns what it has missed. The caller holds the state.
func (n machine) stateReplaced(why error) {
	state := n.sessions.state
	n.proposer.sender.Forget()
	n.connections.reset(why)
	n.opener.pending.failAll(why)
	n.accounts.failAll()
	n.logins.rightsVersion++
	n.logins.rightsLog.reset(state)
	n.logins.changed.signal()
	n.spaceUse.Prune(state)
	n.resume.Reset()
	n.chores.comparer.reset()
	n.chores.leases.Start(n.leadership.OwnTerm(), state)
	n.migration.Wake()
	n.door.UpdateFrom(state)
	n.memory.applied(nil, state.Tree)
	n.proposer.ForgetPending()
	n.proposer.adoptLevel(state.Level)
	n.revisions.AfterBatch(state)
	n.keys.waits.AfterBatch(state.Tree)
	n.changes.Adopt(state.Feed)
	n.feeds.wake()
}

var errTakenOver = fmt.Errorf("%w: the migration is finished, and the cluster serves clients", sdk.ErrSessionClosed)

// Notify implements fsm.Server.
func (n machine) Notify(notice fsm.Notice) error {
	switch state := n.sessions.state; notice.Kind {
	case fsm.RulesChanged:
		n.door.UpdateFrom(state)
	case fsm.ModulesChanged:
		if n.door.Failing() { // a module that was missing may be there now
			n.door.UpdateFrom(state)
		}
	case fsm.ValuesChanged:
		n.revisions.Record(state, notice.Effects)
		n.keys.waits.Record(notice.Effects)
	case fsm.FeedRestarted:
		n.logger.Warn("a transaction has deleted more nodes than the change log has memory for: its readers get a gap",
			"zxid", state.Zxid, "nodes", tree.Count(notice.Effects))
	case fsm.SessionExpired:
		if served := n.connections.served[notice.Record.Session]; served != nil {
			served.End(fmt.Errorf("%w: it expired, because its client was silent for the time-out", sdk.ErrSessionClosed))
		}
	case fsm.NodeSwept:
		n.counts.swept.Add(1)
		n.ends.nodes(notice)
	case fsm.LeaseRevoked:
		n.ends.nodes(notice)
	case fsm.KeysWritten:
		if _, left := n.connections.owners[notice.Record.Session]; n.sessions.audit != nil && (left || n.connections.writer(notice.Record) != nil) {
			n.sessions.audit.keys(notice.Record, state.Zxid, notice.Effects)
		}
	case fsm.AccessBegins:
		n.logins.watchers.record(n.connections)
	case fsm.AccessApplied:
		hidden, silenced := n.logins.hiddenBy(notice.Access), n.logins.watchers.silenced(n.connections, notice.Access)
		spared := n.accounts.applied(state, notice.Record, notice.Access, hidden, silenced)
		if notice.Access.Reply.Error == "" {
			if notice.Access.OtherRights {
				extendedWatches{n.connections}.rightsChanged(silenced, spared)
			}
			n.logins.applied(state, notice.Access, hidden, silenced, spared)
			n.spaceUse.Prune(state)
		}
	case fsm.SweepApplied:
		n.chores.sweeper.applied(notice.Record.Op.Path)
	case fsm.LapseApplied:
		n.chores.leases.Applied()
		n.chores.lapsed.send()
	case fsm.ClaimApplied:
		n.chores.claims.applied(notice.Record.Session)
	case fsm.LevelRaised:
		n.proposer.adoptLevel(state.Level)
		n.chores.claims.noteAll()
		n.chores.leases.TakeOver(n.leadership.OwnTerm(), state)
	case fsm.CompareRequested:
		n.chores.comparer.begin(notice.Index)
	case fsm.DigestReceived:
		err := n.chores.comparer.receive(state, notice.Record)
		if err != nil {
			n.revisions.Distrust()
		}
		return err
	case fsm.MigrationAdvanced:
		n.migration.Wake()
	case fsm.MigrationCopies:
		n.stateReplaced(fsm.ErrCopying)
	case fsm.MigrationFinished:
		n.chores.expirer.trackAll(state)
		n.chores.leases.Start(n.leadership.OwnTerm(), state)
		if n.leadership.NotServing() == nil {
			n.connections.endReaders(errTakenOver)
		}
		n.logger.Info("the migration is finished: clients are served", "nodes", state.Tree.Len(), "sessions", state.Sessions.Len())
	}
	return nil
}

// Lead implements replica.Machine. Every session and lease gets its full time afresh: nothing expires because of an
// election.
func (n machine) Lead(term uint64) {
	n.proposer.sender.LeaderFound()
	n.store.Update(func(m *fsm.Machine) {
		n.chores.expirer.tracker.Reset()
		n.leadership.ownTerm.Store(term)
		n.chores.expirer.trackAll(&m.State)
		n.chores.leases.Start(term, &m.State)
		n.resumeServing(&m.State)
		n.logger.Info("serving clients as the leader", "term", term, "sessions", m.Sessions.Len())
	})
	n.migration.Wake()
	n.leaderElected(term)
}

// Follow implements replica.Machine.
func (n machine) Follow(leader string, term uint64) {
	n.leadership.ownTerm.Store(0)
	n.chores.leases.Stop()
	n.migration.Wake()
	n.chores.expirer.tracker.Reset()
	if leader != "" {
		n.proposer.sender.LeaderFound()
		n.store.Update(func(m *fsm.Machine) { n.resumeServing(&m.State) })
		n.leaderElected(term)
		n.logger.Info("serving clients as a follower", "leader", leader, "term", term)
		return
	}
	n.leadership.loseLeader()
	n.proposer.sender.LeaderLost()
}

// resumeServing serves from now on. It disconnects the read-only clients, which return with full sessions. The caller holds
// the state.
func (n machine) resumeServing(state *fsm.State) {
	n.leadership.become(nil)
	n.feeds.wake()
	if state.Zxid > 0 { // a new cluster has no clients that could reconnect
		n.chores.expirer.grace.NoteDisruption()
	}
	if !state.Migration.Follows() {
		n.connections.endReaders(errServesAgain)
	}
}

// leaderElected tells the parts that the server has a leader in a term, which may be itself.
func (n machine) leaderElected(term uint64) {
	n.reconfig.LeaderElected()
	n.leadership.noteLeader(term)
	n.opener.leases.ReportNow()
	n.levels.elected.send()
	n.chores.nudged.send()
}

// Lost implements replica.Machine. The log calls Follow("") next, and package failover then finds out what is lost.
func (n machine) Lost(error) { n.proposer.ForgetPending() }

// answerLeases answers, on the leader, the question of a member about leases.
func (n machine) answerLeases(_ context.Context, term uint64, question []byte) (answer []byte, err error) {
	n.store.View(func(s *fsm.State) { answer, err = n.chores.leases.Answer(term, s, question) })
	return answer, err
}

// Report implements replica.Machine: on the leader, a node tells which of its sessions were heard of.
func (n machine) Report(_ string, data []byte) {
	n.chores.expirer.tracker.Heard(lease.DecodeReport(data), time.Now())
}

// proposer puts the records of this server into the log.
type proposer struct {
	id     string // the origin of the records
	log    log
	sender *failover.Sender
	window *capacity.Window // limits the memory of records that are proposed and not applied yet
	lost   atomic.Uint64    // see sdk.Measures
	large  atomic.Bool      // the cluster has feature.LargeRecords
}

func (p *proposer) encode(record *txn.Txn) []byte {
	record.Origin = p.id
	return txn.Append(nil, record)
}

// Propose puts a record into the log as soon as there is room. It does not wait for the commit. If a change of the leader
// loses the record before ctx ends, the sender proposes it again.
func (p *proposer) Propose(ctx context.Context, record txn.Txn) error {
	err := p.ProposeInTerm(ctx, 0, p.encode(&record))
	if err != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return err
}

// ProposeInTerm puts an encoded record into the log as soon as there is room. With a term other than 0, the record counts
// only in that term of this leader.
func (p *proposer) ProposeInTerm(ctx context.Context, term uint64, record []byte) error {
	for {
		room, err := p.offer(term, record, ctx.Done())
		if errors.Is(err, replica.ErrNoLeader) {
			p.lost.Add(1)
		}
		if room == nil {
			return err
		}
		select {
		case <-room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// offer passes a record to the log unless the window or the log is full, or the leader changes. Then it returns a channel
// that is closed when the caller should try again.
func (p *proposer) offer(term uint64, record []byte, abandoned <-chan struct{}) (room <-chan struct{}, err error) {
	if len(record) > replica.MaxRecord && !p.large.Load() {
		return nil, fmt.Errorf("%w for a feature level below %d", replica.ErrTooLarge, feature.LargeRecords)
	}
	if room := p.window.Enter(record); room != nil {
		return room, nil
	}
	if term == 0 {
		room, err = p.sender.Propose(record, abandoned)
	} else {
		err = p.log.ProposeIn(term, record)
	}
	if err != nil || room != nil {
		p.window.Leave(record)
	}
	if errors.Is(err, replica.ErrBusy) {
		return p.log.Room(), nil
	}
	return room, err
}

// try proposes a small record of the server itself. It bypasses the window, and fails if the log is full.
func (p *proposer) try(record txn.Txn) error { return p.log.Propose(p.encode(&record)) }

// TryInTerm works like try, for a record that counts only in the given term of this leader.
func (p *proposer) TryInTerm(term uint64, record txn.Txn) error {
	return p.log.ProposeIn(term, p.encode(&record))
}

// adoptLevel takes the feature level of the cluster.
func (p *proposer) adoptLevel(level feature.Level) { p.large.Store(level.Has(feature.LargeRecords)) }

// ForgetPending empties the window, because the records in it may be lost.
func (p *proposer) ForgetPending() { p.window.Clear() }

// allowedSilence returns how long a member may be silent before an election begins, or 0 for the default. Libraries copy a
// large write without interruption, which holds up the heartbeats; see package bulk.
func allowedSilence(maxData int) time.Duration {
	if maxData <= replica.MaxRecord {
		return 0
	}
	return 500 * time.Millisecond * time.Duration(min(maxData, 4*replica.MaxRecord)) / replica.MaxRecord
}

// replies passes the outcomes that Apply decides to the clients of this server. Apply holds the state during each call.
type replies struct{ *Node }

var _ fsm.Clients = replies{}

// Opened implements fsm.Clients. The server that proposed the record serves the session.
func (n replies) Opened(t *txn.Txn, id int64, registration *session.Registration) {
	if registration != nil {
		n.chores.expirer.track(id, registration)
		n.connections.supersede(id)
		if t.Kind == txn.Resume {
			n.chores.expirer.grace.NoteResumed()
		}
	}
	if t.Origin == n.cfg.ID {
		n.opener.complete(t.Request, id, registration)
	}
}

// Awaits implements fsm.Clients.
func (n replies) Awaits(t *txn.Txn) bool { return n.connections.writer(t) != nil }

// Changed implements fsm.Clients.
func (n replies) Changed(effect *tree.Effect) {
	n.chores.leases.Changed(n.sessions.state, effect)
	if sent := n.connections.fire(effect); sent > 0 {
		n.counts.events.Add(sent)
	}
}

// Written implements fsm.Clients.
func (n replies) Written(t *txn.Txn, reply sdk.Message) {
	n.store.CountWrite()
	n.spaceUse.Written(n.sessions.state, t, &reply)
	n.chores.expirer.wrote(t.Session)
	n.sessions.contention.Done(t.Session)
	served := n.connections.writer(t)
	if served == nil {
		if _, own := n.connections.owners[t.Session]; own { // the client has left before the reply
			n.sessions.audit.write(t, &reply)
		}
		return
	}
	n.memory.beforeReply(n.sessions.state.Tree)
	state := n.sessions.state
	if reply.Result.Refusal == nil {
		reply.Result.Refusal = state.Accounts.Explain(state.Tree, t.Identities, keys.Blamed(&t.Op, reply.Result.Path), &reply.Result, reply.Code)
	}
	n.sessions.audit.write(t, &reply)
	served.Applied(t.Seq, reply)
	if t.Op.Kind == sdk.OpCloseSession {
		served.End(fmt.Errorf("%w: its client closed it", sdk.ErrSessionClosed))
	}
}

// Skipped implements fsm.Clients.
func (n replies) Skipped(t *txn.Txn) {
	served := n.connections.writer(t)
	if changed := n.sessions.state.BrokenGuards(t); len(changed) > 0 {
		n.sessions.contention.Skipped(t.Session, served != nil, changed)
	}
	if served != nil {
		served.NotApplied(t.Seq)
	}
}

// Ending implements fsm.Clients.
func (n replies) Ending(id int64, expired bool) {
	n.ends.session(id)
	state, who := n.sessions.state, n.connections.takeOwner(id)
	if expired {
		n.counts.expired.Add(1)
		n.chores.expirer.noteExpiry(id, state.Sessions.Get(id), who)
	}
	n.opener.plugins.Set(id, "", "")
	n.chores.expirer.tracker.Forget(id)
}

// announcer proposes what the replicated state must know about this server, until it does. A record that is lost is proposed
// again at the next tick.
type announcer struct {
	choreBase
	address string // Config.Clients
}

func (a *announcer) announce() {
	a.announceTerm()
	a.announceAddress()
}

// announceTerm begins the epoch of this leader's term even if no client writes. After a restore, clients that have seen
// newer data cannot connect before that.
func (a *announcer) announceTerm() {
	term := a.leadership.OwnTerm()
	if term != 0 && !store.Get(a.store, func(s *fsm.State) bool { return s.InTerm(term) }) {
		_ = a.proposer.TryInTerm(term, txn.Txn{Kind: txn.Continue})
	}
}

// announceAddress tells the cluster where clients reach this server. A server without such an address withdraws the one that
// it announced before: release 0.1.0 announced its listener when none was configured.
func (a *announcer) announceAddress() {
	if a.leadership.NotServing() == nil && store.Get(a.store, a.addressDiffers) {
		_ = a.proposer.try(txn.Txn{Kind: txn.Announce, Clients: a.address})
	}
}

func (a *announcer) addressDiffers(s *fsm.State) bool {
	if !s.IsMember(a.id) {
		return false
	}
	announced, ok := s.Roster.Announced(a.id)
	if a.address == "" {
		return ok && (announced != "" || s.Level.Has(feature.WithdrawnAddress))
	}
	return announced != a.address
}

var _ sdk.Syncer = (*Node)(nil)

// Sync implements sdk.Syncer with raft's read index. Without a leader it waits until ctx ends or an outage begins.
func (n *Node) Sync(ctx context.Context) error {
	err := n.log.Sync(ctx)
	if err != nil && err != ctx.Err() {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return err
}

// newMark returns a record that differs from all others, and that every release ignores: the sync of no session.
func newMark() []byte {
	op := sdk.Op{Kind: sdk.OpSync, Path: fmt.Sprintf("/%x", rand.Uint64())}
	return txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: op})
}

// The leader has the data of all nodes compared from time to time. It puts a Compare into the log. Each node computes,
// beside its work, a digest of its state as of that entry, and puts it into the log. When more than half of the voting
// members have the same digest, a node with another one stops serving and copies the data of the leader
// (replica.ErrStateDiffers).
//
// The digest has the tree, the sessions and the members, but not the feed, whose length each node may limit in another way.

// comparer holds the last comparison. It is not replicated: a node that was restarted in between takes no part.
type comparer struct {
	choreBase
	ctx       context.Context // ends the computation of a digest
	digesting sync.WaitGroup  // that computation; none begins once the log is closed

	// The lock of the state guards these.
	index   uint64             // of the entry that asked for it; 0: none
	digests map[string]uint64  // by the id of the member
	cancel  context.CancelFunc // ends the computation of its digest; nil before the first
}

// compare asks for a comparison, on the leader.
func (c *comparer) compare() {
	if term := c.leadership.OwnTerm(); term != 0 && c.store.Level().Has(feature.Digests) && len(c.store.Members()) > 1 {
		_ = c.proposer.TryInTerm(term, txn.Txn{Kind: txn.Compare}) // if it is lost, the next one does
	}
}

// reset forgets the comparison, and ends the computation of its digest. No member would compare that digest, and on a slow
// member the computations would pile up, each with an image of the state. The caller holds the state.
func (c *comparer) reset() {
	if c.cancel != nil {
		c.cancel()
	}
	c.index, c.digests = 0, nil
}

// begin begins a comparison. A node that does not serve yet applies old entries, and computes nothing. The caller holds the
// state.
func (c *comparer) begin(index uint64) {
	if index == c.index {
		return // a second one in the same entry would compare another state under the same index
	}
	c.reset()
	c.index, c.digests = index, make(map[string]uint64)
	if c.leadership.NotServing() != nil {
		return
	}
	image, err := c.store.CaptureForDigest()
	if err != nil {
		c.logger.Warn("this node takes no part in the comparison of the data", "error", err)
		return
	}
	ctx, cancel := context.WithCancel(c.ctx)
	c.cancel = cancel
	c.digesting.Go(func() { c.tellDigest(ctx, index, image) })
}

// tellDigest computes the digest of an image and proposes it.
func (c *comparer) tellDigest(ctx context.Context, index uint64, i *store.Snapshot) {
	defer i.Release()
	sum := sha256.New()
	if _, err := i.WriteTo(untilDone{ctx, sum}); err != nil {
		return // the node is being closed, or the next comparison has begun
	}
	t := txn.Txn{Kind: txn.Digest, Index: index, Sum: binary.BigEndian.Uint64(sum.Sum(nil))}
	if err := c.proposer.try(t); err != nil {
		c.logger.Debug("the digest of the data was not told", "error", err)
	}
}

// untilDone is a writer that fails when ctx has ended.
type untilDone struct {
	ctx context.Context
	io.Writer
}

// Write implements io.Writer.
func (w untilDone) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}

// receive notes the digest of a member. An error means that this node has another one than most voting members.
func (c *comparer) receive(state *fsm.State, t *txn.Txn) error {
	if t.Index != c.index {
		return nil
	}
	c.digests[t.Origin] = t.Sum
	own, known := c.digests[c.id]
	voters, votes := 0, make(map[uint64]int)
	for _, m := range state.Roster.Members() {
		if m.Observer {
			continue
		}
		voters++
		if sum, told := c.digests[m.ID]; told {
			votes[sum]++
		}
	}
	for sum, count := range votes {
		if 2*count > voters && known && own != sum {
			return fmt.Errorf("%w as of entry %d of the log", replica.ErrStateDiffers, c.index)
		}
	}
	switch {
	case len(votes) == 1 && votes[t.Sum] == voters:
		c.logger.Debug("all voting members have the same data", "entry", c.index)
	case len(votes) > 1:
		c.logger.Warn("members have different data: 'grove manual cluster' says what to do", "entry", c.index, "digests", fmt.Sprintf("%x", c.digests))
	}
	return nil
}
