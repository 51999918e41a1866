package core

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/base/prefault"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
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
		n.resumeAtFloor(&m.State)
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
	n.subscribers.Reset()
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
	n.revisions.AfterBatch(state)
	n.keys.waits.AfterBatch(state.Tree)
	n.changes.Adopt(state.Feed)
	n.feeds.wake()
	n.resumeAtFloor(state)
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
	case fsm.EffectsOmitted:
		n.logger.Warn("a transaction has deleted more nodes than the change log has memory for: its readers get a gap",
			"zxid", fmt.Sprintf("%#x", state.Zxid), "nodes", tree.Count(notice.Effects))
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
	case fsm.SubscribeApplied:
		n.subscribers.Applied(notice.Record, notice.Subscribe)
	case fsm.SubscriptionChanged:
		n.subscribers.Changed(state, notice.Subscription)
	case fsm.SweepApplied:
		n.chores.sweeper.applied(notice.Record.Op.Path)
	case fsm.LapseApplied:
		n.chores.leases.Applied()
		n.chores.lapsed.send()
	case fsm.ClaimApplied:
		n.chores.claims.applied(notice.Record.Session)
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
		message := "serving clients as a follower"
		n.store.Update(func(m *fsm.Machine) {
			if m.Level >= feature.Floor {
				n.resumeServing(&m.State)
				return
			}
			message = "raising the feature level before serving clients as a follower"
			n.leadership.refuse(errBelowFloor)
			n.levels.waits.Store(true)
		})
		n.leaderElected(term)
		n.logger.Info(message, "leader", leader, "term", term)
		return
	}
	if n.levels.waits.Load() {
		n.store.Update(func(*fsm.Machine) { n.levels.waits.Store(false) })
	}
	n.leadership.loseLeader()
	n.proposer.sender.LeaderLost()
}

// resumeAtFloor lets a follower serve that has waited only for the feature level. The caller holds the state.
func (n machine) resumeAtFloor(state *fsm.State) {
	if n.levels.waits.Load() && state.Level >= feature.Floor {
		n.resumeServing(state)
		n.levels.waits.Store(false) // last, so that Follow sees either a member that waits or a member that serves
		n.logger.Info("serving clients as a follower", "level", int(state.Level))
	}
}

// resumeServing serves from now on. It disconnects the read-only clients, which return with full sessions. The caller holds
// the state.
func (n machine) resumeServing(state *fsm.State) {
	if !n.isStarting() || state.Sessions.Len()+state.Tree.Leases() > 0 { // a new cluster has no clients that could reconnect
		n.chores.expirer.grace.NoteDisruption()
	}
	n.leadership.become(nil)
	n.feeds.wake()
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
