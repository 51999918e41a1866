package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admin/frontends"
	"github.com/grove-coordination/grove/core/admin/reconfig"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/denialcount"
	"github.com/grove-coordination/grove/core/backup"
	"github.com/grove-coordination/grove/core/backup/migrate"
	"github.com/grove-coordination/grove/core/feed/backpressure"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/feed/subscribers"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/keys/revisions"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/timescale"
	"github.com/grove-coordination/grove/core/session/failover"
	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/core/session/leasetime"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/watch/resume"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// log is what the parts of a server need of the replicated log. Each of them names its share.
type log interface {
	backup.Log
	lease.Log
	question.Transport
	reconfig.Log

	// CatchUp applies what this node knows to be committed.
	CatchUp(wait bool)
	Sync(ctx context.Context) error
	AskLeader(ctx context.Context, question []byte) ([]byte, error)
	Propose(record []byte) error
	Room() <-chan struct{}
	ProposeIn(term uint64, record []byte) error
	Trouble() replica.Trouble
	HandOverTo(ctx context.Context, id string) error
	Durations() (syncs, snapshots replica.Histogram)
	Traffic(id string) *peer.Traffic
	Levels(ctx context.Context) map[string]uint64
	FoundingLevel() uint64
	CheckFloor(ctx context.Context) error
	StoredEntries() iter.Seq[disk.Stored]
	MemberWarnings() []string
	PrepareStop(ctx context.Context) (left bool)
	Survey(ctx context.Context, within time.Duration) []membership.State
	Link(ctx context.Context, id string) (net.Conn, error)
	Integrity() disk.Integrity
	Written(index uint64) time.Duration
	Close() error
}

// lateLog is a log that is set after the parts that use it are made: the log calls them while it opens.
type lateLog struct {
	log
	scale timescale.Scale
}

// Scale implements question.Scaled.
func (l *lateLog) Scale() timescale.Scale { return l.scale }

var _ sdk.Host = (*Node)(nil)

// Node is one member of a Grove cluster. It implements sdk.Host. It only wires the parts, starts and stops their
// goroutines, and passes each call to the part that has the job.
type Node struct {
	cfg    Config
	logger *slog.Logger
	dir    *dataDir
	log    *lateLog
	store  *store.Store

	leadership *leadership
	proposer   *proposer
	handover   *failover.Handover
	moving     atomic.Bool // moveLeader is running
	memory     *memoryGuard
	room       *roomWatcher
	shortage   shortage
	outages    outages
	door       *admit.Door
	denials    *denialcount.File[admit.Record]
	counts     counts

	// for clients
	gate         *gate.Gate
	scheduler    *scheduler.Scheduler
	spaceUse     *gate.SpaceUse
	opener       *opener
	connections  *connections
	logins       *logins
	sessions     *sessionCore
	resume       *resume.Service
	feeds        *feedReaders
	changes      *changelog.Log
	unread       *unread.Keeper
	subscribers  *subscribers.Service
	revisions    *revisions.Archive
	backpressure *backpressure.Service
	subtrees     *subtrees
	keys         *keyReader

	// for operators
	accounts   *accountEditor
	frontends  *frontends.Service
	control    *control.Controller
	reconfig   *reconfig.Service
	levels     *levelRaiser
	migration  *migrate.Service
	backups    *backup.Service
	lastBackup *backup.Last
	follows    *backup.Follows

	chores *chores
	ends   *endAuditor

	stop       context.CancelFunc
	background sync.WaitGroup // the goroutines that start begins; stop ends them
}

// Open opens a node: its folder, its log, and the state that the log and the last snapshot give. The node serves as
// soon as it has caught up with a leader. Until then its methods wait for the first election, or fail with
// sdk.ErrNotServing.
func Open(cfg Config) (*Node, error) {
	if err := cfg.applyDefaultsAndValidate(); err != nil {
		return nil, err
	}
	dir, err := openDataDir(cfg.Dir, cfg.ID)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	n := wire(ctx, cfg)
	n.dir, n.stop = dir, stop
	n.lastBackup.Load()
	n.follows.Load()
	silence := cfg.raftTimeout()
	opened, err := replica.Open(replica.Config{
		HeartbeatTimeout: silence, ElectionTimeout: silence, LeaseTimeout: silence / 10 * 9, Scale: cfg.scale(),
		ID: cfg.ID, Listen: cmp.Or(cfg.Peer, "127.0.0.1:0"), Listener: cfg.PeerListener, Dir: cfg.Dir, TLS: cfg.PeerTLS,
		Members: cfg.Members, VotersFile: cfg.VotersFile, Join: cfg.Join, Observer: cfg.Observer, GiveUp: cfg.GiveUp, Level: FeatureLevel, Serves: cfg.Serves,
		LowSpace: cfg.MinFree, Pause: n.room.pause, SnapshotBytes: cfg.SnapshotBytes, LeaveTime: cfg.LeaveTime,
		SnapshotThreshold: cfg.SnapshotEntries, SnapshotInterval: cfg.SnapshotInterval, TrailingLogs: cfg.SnapshotTrailing,
		SegmentSize: cfg.SegmentSize, Disk: cfg.Disk, Now: cfg.Now, Stamp: n.store.ClockRecord, Calls: questions(n), Link: cfg.Link,
		Pods: cfg.Pods, Decide: machine{n}.answerLeases, Outage: n.leadership.hopeless,
		OnShortage: cfg.OnShortage, OnSync: cfg.Timings.Sync, OnSnapshot: cfg.Timings.Snapshot,
		OpenOthers: func(accepts func(string) bool) error { return n.openChanges(ctx, accepts) },
		Cipher:     cfg.Cipher, ScrubInterval: cfg.ScrubInterval, OnJoin: n.control.Joined, Logger: cfg.Logger.With("room", "replica"),
	}, machine{n})
	if err != nil {
		stop()
		n.background.Wait()
		n.door.Close()
		return nil, errors.Join(fmt.Errorf("open node %s: %w", cfg.ID, err), dir.close())
	}
	n.log.log = opened
	n.room.look(ctx) // before the first write
	if n.isRetired() {
		n.leadership.outage.Set(sdk.OutageRetired) // before a frontend asks
	}
	n.start(ctx)
	if err := n.levels.checkStart(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open node %s: %w", cfg.ID, err), n.Close())
	}
	return n, nil
}

// openChanges opens the change log on disk, the earlier revisions, the unread changes and the counts of audit mode. The
// writers of the first two start at once, because the log applies entries while it opens.
func (n *Node) openChanges(ctx context.Context, accepts func(key string) bool) error {
	err := errors.Join(n.unread.Load(accepts), n.changes.Load(accepts), n.revisions.Load(accepts))
	if err == nil {
		n.denials.Load(accepts)
		n.background.Go(func() { n.changes.Run(ctx) })
		n.background.Go(func() { n.revisions.Run(ctx) })
	}
	return err
}

// start begins the goroutines of the parts, which run until ctx ends.
func (n *Node) start(ctx context.Context) {
	for _, run := range []func(context.Context){
		n.opener.leases.Run, n.chores.run, n.levels.run, n.migration.Run, n.reconfig.GiveVotes, n.room.run, n.logins.exchange.Run,
		n.gate.Run, n.backpressure.Run, n.lastBackup.Run, n.ends.chooser.Run, n.revisions.Fetch, n.outages.run, n.proposer.sender.Run,
		n.follows.Run, n.unread.Run,
		n.denials.Run,
	} {
		n.background.Go(func() { run(ctx) })
	}
	n.background.Go(func() { n.chores.expirer.grace.Run(ctx) })
	n.sessions.Go(func() { n.sessions.Asker.Run(ctx) }) // its last question ends with the log
}

// Close ends every session's service here and closes the log; on a leader, leadership is handed over first.
func (n *Node) Close() error {
	n.leadership.stop()
	n.stop()
	n.background.Wait()
	n.resume.HandOff()
	err := n.log.Close()
	n.proposer.sender.Close()
	n.chores.comparer.digesting.Wait()
	for _, s := range n.connections.list() {
		s.End(sdk.ErrSessionClosed)
	}
	n.store.Update(func(*fsm.Machine) { n.connections.endReaders(sdk.ErrSessionClosed) })
	n.sessions.judging.Wait()
	n.denials.Flush()
	n.backups.Close()
	n.door.Close()
	return errors.Join(err, n.dir.close())
}

// dataDir is the node's data folder, which this process has locked.
type dataDir struct {
	path string
	lock io.Closer
}

// openDataDir makes the folder when it is missing, locks it, and checks that it belongs to this node.
func openDataDir(path, id string) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	lock, err := disk.Lock(path, os.O_CREATE)
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("data folder %s is held by another process: stop it, or set another data.dir", path)
	}
	if err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	d := &dataDir{path: path, lock: lock}
	if err := d.claim(id); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// claim writes the node's id into a new folder, or compares it with the one there.
func (d *dataDir) claim(id string) error {
	err := checkOwner(d.path, id)
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := disk.WriteFile(filepath.Join(d.path, "node.id"), id+"\n"); err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	return nil
}

// checkOwner returns an error unless a folder belongs to a node. The error has os.ErrNotExist for a new folder.
func checkOwner(path, id string) error {
	have, err := os.ReadFile(filepath.Join(path, "node.id"))
	switch {
	case err != nil:
		return fmt.Errorf("data folder: %w", err)
	case strings.TrimSpace(string(have)) != id && !disk.HasLogOf(path, id):
		return fmt.Errorf("data folder %s belongs to node %q, and this is node %q: correct node.id or data.dir",
			path, strings.TrimSpace(string(have)), id)
	}
	return nil
}

// close unlocks the folder; the kernel does the same when the process ends.
func (d *dataDir) close() error { return d.lock.Close() }

// chores runs the work that a server does at intervals, all on one goroutine.
type chores struct {
	cfg       *Config
	expirer   *expirer
	announcer *announcer
	sweeper   *sweeper
	trimmer   *trimmer
	reserver  *reserver
	comparer  *comparer
	claims    *claims
	tokens    *tokenReporter
	leases    *leasetime.Timer
	lapsed    signal              // its last record is applied
	eachTick  func(now time.Time) // the chores of the other parts
	nudged    signal              // the server has a new leader, so the announcer need not wait for the tick
}

// choreBase holds what every chore uses: it reads the state and proposes records, mostly on the leader.
type choreBase struct {
	id         string // of this server
	store      *store.Store
	leadership *leadership
	proposer   *proposer
	logger     *slog.Logger
}

// signal is a channel of capacity one that wakes a goroutine.
type signal chan struct{}

// send wakes the goroutine, and does not wait.
func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// soonSweep is how often the leader looks through the nodes with a time to live, and the leases.
const soonSweep = 250 * time.Millisecond

// run does the chores until ctx ends. If a tick comes late, because the process or the machine stood still, no client could
// be heard meanwhile, so run moves the deadlines of all sessions by that time.
func (c *chores) run(ctx context.Context) {
	// With sleep.ToNext, each report of sessions would come just after a tick, and the sessions would expire a tick later.
	ticker := time.NewTicker(c.cfg.Tick)
	defer ticker.Stop()
	sweep := time.NewTicker(c.cfg.Sweep)
	defer sweep.Stop()
	soonInterval := min(c.cfg.Sweep, soonSweep)
	soon := time.NewTimer(sleep.ToNext(soonInterval))
	defer soon.Stop()
	compare := time.NewTicker(max(c.cfg.Compare, time.Millisecond))
	defer compare.Stop()
	if c.cfg.Compare < 0 {
		compare.Stop()
	}
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-c.nudged:
			c.announcer.announce()
		case <-c.claims.added:
			c.claims.proposeFresh()
		case <-sweep.C:
			c.sweeper.sweep()
		case <-compare.C:
			c.comparer.compare()
		case <-soon.C:
			soon.Reset(sleep.ToNext(soonInterval))
			c.leases.Decide()
			c.sweeper.sweepSoon()
			c.trimmer.trim()
			c.reserver.update()
			c.tokens.report()
		case <-c.lapsed:
			c.leases.Decide()
		case <-c.sweeper.more:
			c.sweeper.sweepOn(c.sweeper.now())
		case <-ticker.C:
			now := time.Now()
			if late := now.Sub(last) - c.cfg.Tick; late > c.cfg.Tick {
				c.expirer.tracker.Shift(late)
			}
			last = now
			c.expirer.expire()
			c.expirer.logExpiries()
			c.announcer.announce()
			c.claims.tick()
			c.eachTick(now)
		}
	}
}

// change tells any number of goroutines that something has changed.
type change struct {
	mu   sync.Mutex
	next chan struct{}
}

// wait returns a channel that is closed with the next change.
func (c *change) wait() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = make(chan struct{})
	}
	return c.next
}

func (c *change) signal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}

// Link opens a connection to Config.Link of another member, through the port between the members and with its TLS. It is an
// error if the id is not that of a member. A member that takes no links closes the connection.
func (n *Node) Link(ctx context.Context, member string) (net.Conn, error) {
	return n.log.Link(ctx, member)
}

// ACL returns the ACL of a path in this node's tree, or nil if the path does not exist. It checks no permission.
func (n *Node) ACL(path string) []sdk.ACL {
	return store.Get(n.store, func(s *fsm.State) []sdk.ACL {
		_, acl, _, _ := s.Tree.Get(path)
		return slices.Clone(acl)
	})
}
