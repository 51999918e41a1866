package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// log is what a node needs of a replicated log.
type log interface {
	// CatchUp applies what this node knows to be committed.
	CatchUp(wait bool)
	Propose(record []byte) error
	Room() <-chan struct{}
	ProposeIn(term uint64, record []byte) error
	CheckRuns(ctx context.Context, m cluster.Member) error
	HaveMajority(ctx context.Context, voters []cluster.Member) bool
	GiveVote(ctx context.Context, m cluster.Member, after uint64) (now uint64, err error)
	AddObserver(ctx context.Context, m cluster.Member, after uint64) (now uint64, err error)
	Promote(ctx context.Context, id string, after uint64) (now uint64, err error)
	Remove(ctx context.Context, id string, after uint64) (now uint64, err error)
	HandOver(ctx context.Context) error
	lease.Log
	Trouble() replica.Trouble
	Levels(ctx context.Context) map[string]uint64
	Survey(ctx context.Context, within time.Duration) []membership.State
	Ask(ctx context.Context, id, question string, within time.Duration) (answer string, err error)
	Link(ctx context.Context, id string) (net.Conn, error)
	Clients(ctx context.Context, id string) ([]byte, error)
	Status() replica.Status
	LowSpace() bool
	Written(index uint64) time.Duration
	Capture() (replica.Snapshot, replica.Position, error)
	Entries(after replica.Position, size int) ([]disk.Stored, error)
	Close() error
}

var (
	_ sdk.Host        = (*Node)(nil)
	_ session.Core    = sessionCore{}
	_ admit.Nodes     = nodes{}
	_ replica.Machine = machine{}
)

// Views of the node, one for each package that calls it. Each has the methods that the package needs. See also sessionCore.
type (
	machine struct{ *Node } // for core/replica
	nodes   struct{ *Node } // for core/admit
)

// Node is one member of a Grove cluster. It implements sdk.Host.
type Node struct {
	cfg    Config
	dir    *dataDir
	door   *admit.Door
	memory memoryGuard
	log    log // set once, before the node serves

	state
	watchMu sync.Mutex // guards watch, byID, served, readers and eager of the state among holders of its read lock

	reconfiguring sync.Mutex // held while this node changes the members
	listing       sync.Mutex // held while a long list of children is prepared; taken before the state

	tracker         *session.Tracker
	leases          *lease.Keeper             // set with log
	leadsTerm       atomic.Uint64             // the term in which this node leads, 0 while it does not
	leaderTerm      atomic.Uint64             // the term of the leader that this node has, which may be itself; 0: none
	hadLeader       atomic.Bool               // since it was opened
	leaderlessSince atomic.Pointer[time.Time] // when this node lost its leader, or was opened
	keptSession     atomic.Int64              // session that does not end with the leader; 0: none. See reconfig_leave.go
	wasRemoved      atomic.Bool               // a change of the members has removed this node; it may have been added since
	serving         atomic.Pointer[error]     // nil while serving, else why not
	servingChanged  change                    // the node has begun or ceased to serve
	running         atomic.Pointer[running]   // the steady clock; nil at feature level 1
	aheadNoted      atomic.Pointer[time.Time] // when the log had it last that a client has seen newer data; nil: never
	counts          counts
	activity        activity
	stopwatch       *session.Stopwatch // nil: requests are not timed. The state guards what it says of entries
	slowWrites      slowLog
	slowReads       slowLog

	opening chan struct{} // has a token for each session that is being opened, see crowd.go

	waitMu  sync.Mutex        // guards the three below
	askers  map[string]*asker // of the other members
	waiting map[uint64]waiter
	request uint64 // number of the last one; begins with the clock, for the log may hold those of an earlier run

	migrated  mark               // the migration has come further, or this node has begun or ceased to lead
	backups   backups            // that are read from this node
	link      link               // with the ensemble that the cluster follows
	proposed  proposed           // of what it has sent; the goroutine that observes it has this
	refused   refused            // clients, because of a migration
	nudged    chan struct{}      // of capacity one: keepTime has something to announce
	founded   chan struct{}      // of capacity one: this node leads a new cluster
	ctx       context.Context    // ends with stop
	stop      context.CancelFunc // ends keepTime, the leases, raiseNewCluster, giveVotes and the digests
	keeping   sync.WaitGroup     // keepTime, the leases, raiseNewCluster and giveVotes
	digesting sync.WaitGroup     // the computation of a digest; none begins once the log is closed
	judging   sync.WaitGroup     // what sessions have judged beside their connections; none begins once all are ended
}

// Open opens a node: its folder, its log, and the state that the log and the last snapshot give. The node serves as
// soon as its cluster has a leader.
func Open(cfg Config) (*Node, error) {
	if err := cfg.applyDefaultsAndValidate(); err != nil {
		return nil, err
	}
	dir, err := openDataDir(cfg.Dir, cfg.ID)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, dir: dir, state: newState(cfg.Feed), tracker: session.NewTracker(),
		askers: make(map[string]*asker), waiting: make(map[uint64]waiter), request: uint64(time.Now().UnixNano()),
		nudged: make(chan struct{}, 1), founded: make(chan struct{}, 1), migrated: make(mark, 1),
		opening: make(chan struct{}, maxOpening),
	}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.stopwatch = n.newStopwatch()
	n.memory.open(n)
	n.noteLeaderless()
	n.refuse(errors.New("it is starting, and the cluster has no leader yet"))
	n.door = admit.New(admit.Config{Engine: cfg.Engine, Nodes: nodes{n}, Logger: cfg.Logger.With("room", "admit")})
	opened, err := replica.Open(replica.Config{
		ID: cfg.ID, Listen: cmp.Or(cfg.Peer, ":0"), Listener: cfg.PeerListener, Dir: cfg.Dir, TLS: cfg.PeerTLS,
		Members: cfg.Members, Join: cfg.Join, Observer: cfg.Observer, GiveUp: cfg.GiveUp, Level: FeatureLevel, Serves: cfg.Serves,
		LowSpace: cfg.MinFree, OtherShortage: n.memory.stopsOlder, SnapshotBytes: cfg.SnapshotBytes, LeaveTime: cfg.LeaveTime,
		SnapshotThreshold: cfg.SnapshotEntries, SnapshotInterval: cfg.SnapshotInterval, TrailingLogs: cfg.SnapshotTrailing,
		SegmentSize: cfg.SegmentSize, Disk: cfg.Disk, Now: cfg.Now, Stamp: n.stampEntry, Answer: n.answerAsked, Link: cfg.Link, Clients: n.tellClients,
		OnShortage: cfg.OnShortage, OnSync: cfg.Timings.Sync, OnSnapshot: cfg.Timings.Snapshot,
		HeartbeatTimeout: cfg.leaderTimeout, ElectionTimeout: cfg.leaderTimeout, LeaseTimeout: cfg.leaderTimeout,
		Logger: cfg.Logger.With("room", "replica"),
	}, machine{n})
	if err != nil {
		n.stop()
		n.door.Close()
		return nil, errors.Join(fmt.Errorf("open node %s: %w", cfg.ID, err), dir.close())
	}
	n.start(opened)
	return n, nil
}

// start gives the node its log and begins to keep time.
func (n *Node) start(l log) {
	n.log, n.leases = l, lease.NewKeeper(l, n.cfg.Tick)
	n.keeping.Go(func() { n.leases.Run(n.ctx) })
	n.keeping.Go(func() { n.keepTime(n.ctx) })
	n.keeping.Go(n.raiseNewCluster)
	n.keeping.Go(n.migrate)
	n.keeping.Go(n.giveVotes)
	n.memory.start()
}

// Close ends every session's service here and closes the log; on a leader, leadership is handed over first.
func (n *Node) Close() error {
	n.serving.Store(&errStopping)
	n.stop()
	n.keeping.Wait()
	n.tellOthers()
	err := n.log.Close()
	n.digesting.Wait()
	n.endAll(sdk.ErrSessionClosed)
	n.mu.Lock()
	n.endReaders(sdk.ErrSessionClosed)
	n.mu.Unlock()
	n.judging.Wait()
	n.backups.close()
	n.door.Close()
	return errors.Join(err, n.dir.close())
}

// errStopping is why a node that is being closed does not serve. It stays: what the log still tells of leaders changes
// nothing.
var errStopping = errors.New("it is stopping")

// refuse stops serving: no session is opened until serving is resumed.
func (n *Node) refuse(why error) { n.become(&why) }

// resumeServing serves from now on. Who was only reading is let go, to come back as a session. The state is held.
func (n *Node) resumeServing() {
	n.become(nil)
	if n.following() == nil {
		n.endReaders(errServesAgain)
	}
}

// become notes why the node does not serve, nil when it does, unless it is being closed.
func (n *Node) become(why *error) {
	for old := n.serving.Load(); old != &errStopping && !n.serving.CompareAndSwap(old, why); {
		old = n.serving.Load()
	}
	n.servingChanged.signal()
}

// endReaders ends the sessions that only read. The state is held.
func (n *Node) endReaders(why error) {
	for reader := range n.readers {
		reader.End(why)
	}
}

// notServing is nil while the node serves, and otherwise sdk.ErrNotServing with the reason.
func (n *Node) notServing() error {
	if why := n.serving.Load(); why != nil {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, *why)
	}
	return nil
}

// Get implements admit.Nodes: a node, whoever asks.
func (n nodes) Get(path string) sdk.Node {
	n.mu.RLock()
	defer n.mu.RUnlock()
	data, _, stat, ok := n.tree.Get(path)
	return sdk.Node{Present: ok, Stat: stat, Data: data}
}

// Children implements admit.Nodes: names below a node, whoever asks.
func (n nodes) Children(path string) ([]string, int64) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	stat, _ := n.tree.Stat(path)
	return n.tree.Children(path), stat.Pzxid
}

// Allowed implements admit.Nodes.
func (n nodes) Allowed(who []sdk.Identity, op *sdk.Op) sdk.Code {
	n.mu.RLock()
	defer n.mu.RUnlock()
	at, perm := op.Path, sdk.PermWrite
	if op.Kind != sdk.OpSetData {
		at, perm = admit.RulesRoot, sdk.PermCreate
	}
	switch _, acl, _, ok := n.tree.Get(at); {
	case !ok:
		return sdk.CodeNoNode
	case !tree.Permits(acl, who, perm):
		return sdk.CodeNoAuth
	}
	return sdk.OK
}

// Denials lists the last writes that validators refused on this node, oldest first.
func (n *Node) Denials() []sdk.Denial { return n.door.Denials() }

// Rules lists the rules in force and how they do on this node.
func (n *Node) Rules() []admit.RuleStatus { return n.door.Rules() }
