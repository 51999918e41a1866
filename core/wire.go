package core

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/grove-coordination/grove/core/admin/auditonce"
	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admin/frontends"
	"github.com/grove-coordination/grove/core/admin/reconfig"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/contention"
	"github.com/grove-coordination/grove/core/admit/denialcount"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/auth/login"
	"github.com/grove-coordination/grove/core/backup"
	"github.com/grove-coordination/grove/core/backup/migrate"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/backpressure"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/keys/revisions"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/failover"
	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/core/session/leasetime"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/watch/resume"
	"github.com/grove-coordination/grove/sdk"
)

// wire makes the parts of a server and connects them. It starts no goroutine, and leaves the log unset. ctx ends when the
// server stops.
func wire(ctx context.Context, cfg Config) *Node {
	plugins := new(frontends.Names)
	cfg.Audit = auditor(cfg.Audit).unpacking(cfg.AuditReadsParts).naming(plugins, cfg.isSuper)
	if cfg.Memory != nil {
		cfg.Feed.Capacity = cfg.Memory(0).Steady
	}
	n := &Node{cfg: cfg, logger: cfg.Logger.With("room", "core"), log: &lateLog{scale: cfg.scale()}, store: store.New(cfg.Feed)}
	n.leadership = newLeadership(cfg.Timings.Election)
	n.store.Leads = func() bool { return n.leadership.OwnTerm() != 0 }
	n.memory = newMemoryGuard(&n.cfg, n.store, n.logger)
	n.room = newRoomWatcher(cfg.ID, n.log, n.memory, n.leadership, n.logger)
	n.proposer = &proposer{id: cfg.ID, log: n.log, window: &n.memory.window}
	n.wireFailover()
	n.door = admit.New(admit.Config{
		Engine: cfg.Engine, Nodes: nodes{n.store}, Frontends: plugins, Memory: &n.memory.gate, Logger: cfg.Logger.With("room", "admit"),
	})
	n.denials = &denialcount.File[admit.Record]{Table: n.door.Counts(), Dir: cfg.Dir, Cipher: cfg.Cipher, Logger: n.logger}
	n.connections = newConnections(n.store, cfg.MaxWatches)
	n.resume = resume.New(ctx, resume.Config{ID: cfg.ID, Peers: n.log, Store: n.store, WithConnection: n.connections.with})
	n.connections.resume, n.connections.plugins = n.resume, plugins
	n.wireChanges()
	n.keys = newKeyReader(n.store, n.revisions, n.memory)
	n.wireScheduler()
	n.feeds = &feedReaders{
		searches: newSearchTurns(), store: n.store, files: n.changes, scheduler: n.scheduler, outage: &n.leadership.outage, starting: n.isStarting,
	}
	n.subtrees = newSubtrees(n.store)
	n.shortage = shortage{memory: n.memory, minFree: cfg.MinFree}
	n.levels = &levelRaiser{
		log: n.log, store: n.store, proposer: n.proposer, leadership: n.leadership, running: ctx, elected: make(signal, 1),
		logger: n.logger,
	}
	n.wireAccounts(ctx)
	n.wireOperators(ctx)

	state, lock := n.store.Shared()
	n.sessions = &sessionCore{
		cfg: &n.cfg, state: state, lock: lock, connections: n.connections, resume: n.resume, proposer: n.proposer,
		audit: auditor(cfg.Audit), counts: &n.counts, contention: new(contention.Queue),
		Asker: leasetime.NewAsker(n.log, n.store, n.cfg.now),
	}
	shared := choreBase{id: n.cfg.ID, store: n.store, leadership: n.leadership, proposer: n.proposer, logger: n.logger}
	claims := newClaims(shared, n.connections, n.cfg.MaxUserSessions)
	n.wireGate(claims)
	n.opener = &opener{
		cfg: &n.cfg, logger: n.logger, store: n.store, leadership: n.leadership, proposer: n.proposer, connections: n.connections,
		sessions: n.sessions, leases: lease.NewRenewer(n.log, cfg.Tick), turns: make(chan struct{}, maxOpening), stopped: ctx.Done(),
		stopwatch: newStopwatch(cfg.SlowWrite, n.log, n.leadership, n.logger), pending: newPendingOpens(), plugins: plugins,
		gate: n.gate, levels: n.levels,
	}
	n.outages = outages{leadership: n.leadership, opener: n.opener, shortage: n.shortage, log: n.log}
	if cfg.FirstAdmin != nil {
		n.opener.firstAdmin = &firstAdminAdder{
			admin: cfg.FirstAdmin, store: n.store, log: n.log, control: n.control, logger: n.logger, turn: make(chan struct{}, 1),
		}
	}
	if cfg.CloseRoot {
		n.opener.root = &rootCloser{store: n.store, logger: n.logger, open: n.opener.openAsSuperuser, turn: make(chan struct{}, 1)}
	}
	n.wireChores(ctx, shared, claims)
	n.wireEnds(state)
	n.store.Update(func(m *fsm.Machine) { m.Observe(replies{n}, machine{n}) })
	return n
}

// wireFailover makes the parts that keep the clients through a change of the leader.
func (n *Node) wireFailover() {
	e := &election{Node: n}
	n.proposer.sender = failover.NewSender(failover.Config{
		Propose: func(record []byte) error { return n.log.Propose(record) }, NewMark: newMark,
		Term:    func() uint64 { return n.log.Status().Term },
		Timeout: replica.Slowed(n.cfg.leaderWait()), Unwell: e.unwell, Waiting: e.dismissUrgent, GiveUp: e.giveUp,
	})
	n.handover = &failover.Handover{
		Sender: n.proposer.sender, Peers: n.log, LeaderTerm: n.leadership.LeaderTerm,
		Others: func() []string { return n.store.OtherMembers(n.cfg.ID) },
	}
}

// wireChanges makes the parts that keep changes for readers that are behind.
func (n *Node) wireChanges() {
	cfg := &n.cfg
	files := blockfiles.NewDisk(blockfiles.Config{
		Dir: cfg.Dir, MinFree: cfg.MinFree, Cipher: cfg.Cipher, Disk: cfg.Disk, ScrubInterval: cmp.Or(cfg.ScrubInterval, time.Hour),
		Logger: n.logger,
	})
	n.changes = changelog.New(changelog.Config{
		Disk: files, Bytes: cfg.FeedDiskBytes, Age: cfg.FeedDiskAge, Store: n.store, Now: cfg.now, Logger: n.logger,
		Capacity: cfg.Feed.Capacity, Details: cfg.Feed.Details, Retain: func(w *feed.Window) { n.backpressure.BeforeBatch(w) },
		Release: func(through int64) bool { return n.unread.Release(through) },
	})
	n.wireSubscriptions(files)
	n.revisions = revisions.New(revisions.Config{
		Disk: files, Bytes: cfg.KeyHistoryBytes, Capacity: cfg.Feed.Capacity, Started: cfg.now(),
		Store: n.store, Peers: n.log, ID: cfg.ID, Logger: n.logger,
	})
	n.backpressure = backpressure.New(backpressure.Config{
		ID: cfg.ID, Peers: n.log, Store: n.store, Files: n.changes, FeedBytes: cfg.Feed.Bytes,
	})
}

// wireAccounts makes the parts that check logins, end them, and change the accounts.
func (n *Node) wireAccounts(ctx context.Context) {
	cfg := &n.cfg
	n.accounts = &accountEditor{
		cfg: cfg, store: n.store, proposer: n.proposer, leadership: n.leadership, catchUp: func(wait bool) { n.log.CatchUp(wait) },
		use: n.spaceUse, shortage: n.shortage.reason, memory: n.memory.gate.SmallestLimit, levels: n.levels,
		describe: func(ctx context.Context, d accounts.Dependents) string { return describeDependents(ctx, n, d) },
		waiting:  make(map[uint64]changeWaiter), request: uint64(time.Now().UnixNano()),
	}
	revocations := login.NewRevocations()
	n.logins = &logins{
		cfg: cfg, store: n.store, connections: n.connections, revocations: revocations,
		endSessions: func(ids []int64) { n.sessions.Go(func() { n.opener.endSessions(ctx, ids) }) },
		checker: login.New(login.Config{
			Store: n.store, Now: cfg.now, CatchUp: func() { n.log.CatchUp(true) }, Record: n.accounts.record,
			Guard: cfg.Logins, FileUser: cfg.FileUser, VerifyToken: cfg.VerifyToken, LoginRequired: cfg.LoginRequired,
			Revocations: revocations, IsSuper: cfg.isSuper, Used: func(who []sdk.Identity) { n.chores.tokens.use.note(who) },
		}),
	}
	n.logins.exchange = &login.Exchange{
		Checker: n.logins.checker, Peers: n.log, Others: func() []string { return n.store.OtherMembers(cfg.ID) }, TLS: cfg.PeerTLS != nil,
	}
}

// wireOperators makes the services for operators' requests, and the controller in front of them.
func (n *Node) wireOperators(ctx context.Context) {
	cfg := &n.cfg
	n.reconfig = reconfig.New(reconfig.Config{
		Scale: n.cfg.scale(),
		ID:    cfg.ID, Disabled: cfg.FixedMembers, JoinTimeout: cfg.JoinTime, HandOver: cfg.LeaveTime > 0, Log: n.log,
		Proposer: n.proposer, Leadership: n.leadership, Store: n.store, Disconnect: n.connections.end, Logger: n.logger,
	})
	n.migration = migrate.New(ctx, migrate.Config{
		ID: cfg.ID, Ensemble: cfg.Ensemble, MaxData: cfg.MaxData, Log: n.log, Proposer: n.proposer, Store: n.store,
		OwnTerm: n.leadership.OwnTerm, Shortage: n.shortage.stopsFollowing, Logger: n.logger,
	})
	encrypted := cfg.Cipher != nil && cfg.Cipher.KeyID() != ""
	memberIDs := func() (ids []string) {
		for _, member := range store.Get(n.store, func(s *fsm.State) []sdk.Member { return s.Roster.Members() }) {
			ids = append(ids, member.ID)
		}
		return ids
	}
	member := backup.LastConfig{ID: cfg.ID, Dir: cfg.Dir, Peers: n.log, Members: memberIDs, Logger: n.logger}
	n.lastBackup, n.follows = backup.NewLast(member), backup.NewFollows(member)
	n.backups = backup.New(backup.Config{
		ID: cfg.ID, Log: n.log, Store: n.store, Serves: n.connections.serves, Last: n.lastBackup, Follows: n.follows,
		Encrypted: encrypted,
	})
	n.frontends = &frontends.Service{ID: cfg.ID, Local: cfg.Frontends, Peers: n.log, Members: memberIDs}
	n.control = control.New(n.store, control.Services{
		Members: n.reconfig, RaiseLevel: n.levels.raise, Migrate: n.migration.Handle, Backup: n.backups.Handle, Frontends: n.frontends.Handle,
		Access: n.accounts.handle, MoveLeader: n.moveLeader, RequestLeader: n.requestLeader, Readiness: newRuleReadiness(n).handle,
		EndSession: func(ctx context.Context, id int64) error { return n.opener.endSession(ctx, id) },
		Changed:    n.listChanged, Encrypted: encrypted,
	}, auditor(cfg.Audit).operator, n.logger)
}

// wireEnds makes the auditor of the nodes that the server deletes.
func (n *Node) wireEnds(state *fsm.State) {
	n.ends = &endAuditor{audit: n.cfg.Audit, connections: n.connections, leadership: n.leadership, state: state}
	n.ends.chooser = auditonce.New(auditonce.Config{
		Peers: n.log, Others: func() []string { return n.store.OtherMembers(n.cfg.ID) }, Zxid: n.store.Zxid,
		Leadership: n.leadership, Started: n.cfg.now(),
	})
}

// wireChores makes the parts that work at intervals.
func (n *Node) wireChores(ctx context.Context, shared choreBase, claims *claims) {
	keeper := newGrace(n)
	foundingLevel := func() uint64 { return n.log.FoundingLevel() } // the log is not open yet
	n.chores = &chores{
		cfg: &n.cfg, nudged: make(signal, 1), lapsed: make(signal, 1),
		leases:    &leasetime.Timer{Propose: n.proposer.TryInTerm, Now: n.cfg.now, Grace: keeper.Current},
		expirer:   &expirer{choreBase: shared, tick: n.cfg.Tick, tracker: session.NewTracker(), grace: keeper},
		announcer: &announcer{choreBase: shared, address: n.cfg.Clients, publishes: n.cfg.PublishClients, foundingLevel: foundingLevel},
		sweeper:   &sweeper{choreBase: shared, interval: n.cfg.Sweep, more: make(signal, 1)},
		trimmer:   &trimmer{choreBase: shared, gate: &n.memory.gate},
		reserver:  &reserver{choreBase: shared, gate: &n.memory.gate},
		comparer:  &comparer{choreBase: shared, ctx: ctx},
		claims:    claims,
		tokens:    &tokenReporter{choreBase: shared, connections: n.connections, use: newTokenUse(n.cfg.now)},
		eachTick: func(now time.Time) {
			n.opener.confirmPasswords()
			n.accounts.expire(n.cfg.now())
			if unnamed := n.logins.checker.Unnamed(); len(unnamed) > 0 {
				n.Revoke(unnamed)
			}
			n.subtrees.takeBack(now)
			n.resume.Prune(now)
			n.reconfig.EndExpiredHold()
		},
	}
}

// questions returns the handler of every question that another member can ask.
func questions(n *Node) question.Handlers {
	return question.Handlers{
		question.Audited:        n.ends.chooser.Answer,
		question.Clients:        n.connections.answer,
		question.Crowded:        n.chores.expirer.grace.Answer,
		question.Demands:        n.scheduler.Answer,
		question.DenialCounts:   denialLister{door: n.door}.answerCounts,
		question.Denials:        denialLister{door: n.door}.answer,
		question.EnsembleLink:   n.migration.AnswerLink,
		question.Follows:        n.follows.Answer,
		question.Frontends:      n.frontends.Answer,
		question.GetPositions:   n.resume.AnswerGet,
		question.HandOver:       n.handover.Answer,
		question.Lag:            n.answerLag,
		question.LastBackup:     n.lastBackup.Answer,
		question.MoveLeader:     n.answerMoveLeader,
		question.Passwords:      n.logins.exchange.Answer,
		question.Permit:         n.backpressure.Answer,
		question.Revisions:      n.revisions.Answer,
		question.Room:           n.room.answer,
		question.RuleCounts:     func(context.Context, []byte) ([]byte, error) { return json.Marshal(countsOf(n.Rules())) },
		question.RulesReady:     newRuleReadiness(n).answer,
		question.SingleWrites:   n.scheduler.AnswerSingleWrites,
		question.StorePositions: n.resume.AnswerStore,
		question.Unread:         n.unread.Answer,
		question.UsedTokens:     n.chores.tokens.answer,
		question.Vitals:         n.cfg.answerVitals,
	}
}
