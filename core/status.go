package core

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/changelog"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/revisions"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// counts are what this node has done since it was opened.
type counts struct {
	reads, events, expired, swept atomic.Int64

	activity activity
}

// Counts is what a node has done since it was opened: for metrics.
type Counts struct {
	Writes  int64 // applied here, whoever sent them
	Reads   int64 // answered here
	Events  int64 // given to sessions served here
	Expired int64 // sessions
	Swept   int64 // containers and TTL nodes whose time had come
	Served  int64 // sessions served here now

	SoftQuotas int64 // writes beyond a soft limit, or beyond a hard one that is not enforced
	Slowed     int64 // writes of this server's clients that have waited for a slow reader of the feed
}

// Counts tells what this node has done.
func (n *Node) Counts() Counts {
	counts := Counts{
		Writes: n.store.Writes(), Reads: n.counts.reads.Load(), Events: n.counts.events.Load(),
		Expired: n.counts.expired.Load(), Swept: n.counts.swept.Load(), Slowed: n.backpressure.Held(),
	}
	c := n.connections
	c.view(func() { counts.Served, counts.SoftQuotas = int64(len(c.served)), c.state.Tree.SoftQuotaPassed() })
	return counts
}

// Trouble returns the state in which this node runs and cannot serve clients; "" if there is none.
func (n *Node) Trouble() replica.Trouble { return n.log.Trouble() }

// Status implements sdk.Host.
func (n *Node) Status(context.Context) (sdk.Status, error) {
	log := n.log.Status()
	status := sdk.Status{NodeID: n.cfg.ID, Role: sdk.Role(log.Role), Leader: log.Leader, Term: log.Term, Learners: log.Followers}
	status.LoginRequired = n.cfg.LoginRequired
	switch err, trouble := n.notServing(), n.log.Trouble(); {
	case trouble == replica.Retired:
		status.Why = trouble.Error()
	case log.DiskError != nil:
		status.Why = log.DiskError.Error()
	case isPause(trouble):
		status.Why = n.shortage.pauseReason(trouble, log)
	case log.Halted != nil:
		status.Why = log.Halted.Error()
	case trouble != "" && trouble != replica.NoQuorum:
		status.Why = trouble.Error()
	case log.NoLeader != nil:
		status.Why = log.NoLeader.Error()
	case n.opener.isRemoved():
		status.Why = membership.ErrRemoved.Error()
	case err != nil && trouble != "":
		status.Why = err.Error() + " (it reaches no quorum)"
	case err != nil:
		status.Why = err.Error()
	case n.leadership.LeaderTerm() == 0 && !n.proposer.sender.HandsOver():
		status.Why = errElecting.Error()
	default:
		status.Serving = true
	}
	if !n.isRetired() {
		status.Warnings = append(n.shortage.warnings(n.log.Trouble(), log), n.log.MemberWarnings()...)
	}
	c, s := n.connections, n.connections.state
	c.view(func() {
		if why := s.Migration.Refusal(); why != nil && status.Serving {
			status.Serving, status.Why = false, why.Error()
		}
		status.Zxid, status.Floor, status.Last = s.Zxid, n.changes.Floor(s), s.Feed.Last()
		status.InMemory = s.Feed.Floor()
		status.Members, status.HasAccounts = s.Roster.Members(), s.Accounts.Version() > 0
		status.Nodes, status.Ephemerals, status.DataSize = s.Tree.Len(), s.Tree.EphemeralCount(), s.Tree.DataSize()
		status.Sessions, status.Watches, status.WatchedPaths = int64(s.Sessions.Len()), c.watch.Len(), int64(c.watch.Paths())
	})
	if status.Role == sdk.RoleFollower && slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.ID == n.cfg.ID && m.Observer }) {
		status.Role = sdk.RoleObserver
	}
	return status, nil
}

// Vitals holds what a node knows about its disk and about the backups of its cluster.
type Vitals struct {
	DiskKnown   bool      // the node could measure its disk
	DiskFree    uint64    // in bytes, measured some seconds ago
	DiskMinFree uint64    // Config.MinFree
	LastBackup  time.Time // when a client last stored a backup from any member; zero if none is known

	FeedDiskBytes int64  // that the change log takes on disk
	FeedFailure   string // why it is not written now; "" if it is
	FeedHoles     uint64 // how often it had to begin again because it was not written in time

	KeyHistoryBytes   int64  // that the earlier revisions of keys and their index take on disk
	KeyHistoryFailure string // why they are not written now; "" if they are
	KeyHistoryDropped uint64 // the revisions that count as compacted for lack of room
}

// Vitals returns the present values.
func (n *Node) Vitals() Vitals {
	log, changes, history := n.log.Status(), n.changes.Health(), n.revisions.Health()
	return Vitals{
		DiskKnown: log.FreeBytes > 0 || log.LowSpace, DiskFree: log.FreeBytes, DiskMinFree: n.cfg.MinFree, LastBackup: n.lastBackup.Time(),
		FeedDiskBytes: changes.Bytes, FeedFailure: changes.Failure, FeedHoles: changes.Holes,
		KeyHistoryBytes: history.Bytes, KeyHistoryFailure: history.Failure, KeyHistoryDropped: history.Dropped,
	}
}

// ContinuousBackups calls visit for each continuous backup of the cluster, in the order of their names. The backup's store
// has confirmed all changes up to the time at. If the store has confirmed nothing yet, at is when the backup began.
func (n *Node) ContinuousBackups(visit func(name string, at time.Time, confirmed bool)) {
	n.follows.Each(visit)
}

// Integrity says which damage this node has found in its log, its snapshots, its change log and the earlier revisions
// of keys since it was opened.
func (n *Node) Integrity() disk.Integrity {
	report, changes, history := n.log.Integrity(), n.changes.Health(), n.revisions.Health()
	report.Found, report.Last = report.Found+changes.Damaged+history.Damaged, cmp.Or(report.Last, changes.LastDamage, history.LastDamage)
	return report
}

// VerifyChangeLog reads the change log and the earlier revisions of keys in the data folder of a stopped node, and returns
// the first damage. The cipher may be nil. It ignores the changes after snapshot, the zxid of the newest snapshot, because a
// start writes them again.
func VerifyChangeLog(dir string, cipher disk.Cipher, snapshot int64) error {
	return cmp.Or(changelog.Verify(dir, cipher, snapshot), revisions.Verify(dir, cipher, snapshot))
}

// VitalsOf returns the result of Config.Vitals on another member.
func (n *Node) VitalsOf(ctx context.Context, member string) ([]byte, error) {
	return n.log.Call(ctx, member, question.Vitals, nil)
}

// answerVitals answers question.Vitals.
func (c *Config) answerVitals(context.Context, []byte) ([]byte, error) {
	if c.Vitals == nil {
		return nil, nil
	}
	return c.Vitals(), nil
}

// ACL returns the ACL of a path in this node's tree, or nil if the path does not exist. It checks no permission.
func (n *Node) ACL(path string) []sdk.ACL {
	return store.Get(n.store, func(s *fsm.State) []sdk.ACL {
		_, acl, _, _ := s.Tree.Get(path)
		return slices.Clone(acl)
	})
}

var _ sdk.Surveyor = (*Node)(nil)

// surveyTime is how long a member may take to answer. Probes with a limit of one second wait for the answers.
const surveyTime = 400 * time.Millisecond

// PrepareStop lets the node close without failing a request. A pod waits until that takes no majority from a StatefulSet
// that shrinks, and reports whether it has left the cluster for that. Otherwise a leader hands over, and the node signals
// sdk.OutageStopping. The caller then ends the frontends, and calls Close.
func (n *Node) PrepareStop(ctx context.Context) (left bool) {
	if n.log.PrepareStop(ctx) {
		return true
	}
	if term := n.leadership.OwnTerm(); term != 0 && len(n.store.OtherMembers(n.cfg.ID)) > 0 {
		_ = n.handover.Run(ctx, term, n.log.HandOver) // Close tries again, and logs the failure
	}
	n.outages.drain(ctx)
	return false
}

// MemberStates implements sdk.Surveyor.
func (n *Node) MemberStates(ctx context.Context) []sdk.MemberState {
	if n.isRetired() {
		return nil // the successor would appear as a member that needs repair
	}
	answers := n.log.Survey(ctx, n.cfg.scale().Of(surveyTime))
	var known, waiting []sdk.Member
	n.store.View(func(s *fsm.State) { known, waiting = s.Roster.Members(), s.Roster.Invited() })
	leader := n.log.Status().Leader
	states := make([]sdk.MemberState, len(answers))
	for i, a := range answers {
		s := sdk.MemberState{LastIndex: a.LastIndex, Behind: a.Behind, Leads: a.ID == leader && a.Err == nil}
		if s.Leads {
			s.Behind = 0 // the leader sends entries to the followers before its own disk has them
		}
		s.Member = sdk.Member{ID: a.ID, Addr: a.Addr, Observer: a.Observer, Clients: a.Serves}
		if i := slices.IndexFunc(known, func(m sdk.Member) bool { return m.ID == a.ID && m.Clients != "" }); i >= 0 {
			s.Clients = known[i].Clients
		}
		s.Clients = addressForClients(s.Clients, s.Addr)
		s.Waits = slices.ContainsFunc(waiting, func(m sdk.Member) bool { return m.ID == a.ID })
		if a.Err != nil {
			s.Problem = a.Err.Error()
		}
		states[i] = s
	}
	slices.SortFunc(states, func(a, b sdk.MemberState) int { return cmp.Compare(a.ID, b.ID) })
	return states
}

// addressForClients replaces a host that means all interfaces, to which no client can connect, with the host of the peer
// address. A peer address on loopback would hide that other machines reach the member, so it replaces nothing.
func addressForClients(clients, peer string) string {
	host, port, err := net.SplitHostPort(clients)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return clients
	}
	host, _, _ = net.SplitHostPort(peer)
	if ip := net.ParseIP(host); host == "" || host == "localhost" || ip.IsLoopback() || ip.IsUnspecified() {
		return clients
	}
	return net.JoinHostPort(host, port)
}

var _ sdk.Locator = (*Node)(nil)

// clientsTime is how long another member may take to tell its clients.
const clientsTime = time.Second

// clientTold is a client as a member tells another one, in a JSON list. Keys are only added, because members of two releases
// can run side by side.
type clientTold struct {
	Session   int64          `json:"session"`
	Connected int64          `json:"connected"` // milliseconds since the Unix epoch
	Who       []sdk.Identity `json:"who"`       // as others may see it
}

// Clients implements sdk.Locator. Other members are asked at once. One that does not answer in time has no clients in the
// result.
func (n *Node) Clients(ctx context.Context) map[int64]sdk.ClientState {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(clientsTime))
	defer cancel()
	clients := make(map[int64]sdk.ClientState)
	var mu sync.Mutex // guards clients
	add := func(member string, list []clientTold) {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range list {
			clients[c.Session] = sdk.ClientState{Member: member, Connected: time.UnixMilli(c.Connected), Who: c.Who}
		}
	}
	var asking sync.WaitGroup
	for _, member := range n.store.OtherMembers(n.cfg.ID) {
		asking.Go(func() {
			var list []clientTold
			text, err := n.log.Call(ctx, member, question.Clients, nil)
			if err == nil && json.Unmarshal(text, &list) == nil {
				add(member, list)
			}
		})
	}
	add(n.cfg.ID, n.connections.clientsHere())
	asking.Wait()
	return clients
}

// answer answers question.Clients.
func (c *connections) answer(context.Context, []byte) ([]byte, error) {
	return json.Marshal(c.clientsHere())
}

// clientsHere are the clients of this node.
func (c *connections) clientsHere() []clientTold {
	all := c.list()
	list := make([]clientTold, 0, len(all))
	for _, served := range all {
		client := clientTold{Session: served.Info().ID, Connected: served.Since().UnixMilli()}
		for _, identity := range tree.WithoutListedMarks(served.Identities()) {
			client.Who = append(client.Who, identity.Shown())
		}
		list = append(list, client)
	}
	return list
}

var _ sdk.Inspector = (*Node)(nil)

// listed is how much is copied for a list before the state is let go for others.
const listed = 1024

// Sessions implements sdk.Inspector. The list is made in stretches, so that nobody waits for it, and is not of one moment:
// what was there all the while is in it once.
func (n *Node) Sessions(ctx context.Context) ([]sdk.SessionState, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return inspector{n.store, n.connections}.sessions(ctx)
}

// inspector lists the sessions with their ephemeral nodes and watches.
type inspector struct {
	store       *store.Store
	connections *connections
}

func (in inspector) sessions(ctx context.Context) ([]sdk.SessionState, error) {
	watches, err := in.watchesBySession(ctx)
	if err != nil {
		return nil, err
	}
	ids := in.sessionIDs()
	list := make([]sdk.SessionState, 0, len(ids))
	for _, id := range ids {
		state, owned := in.sessionState(id)
		if state.ID == 0 {
			continue // it has ended meanwhile
		}
		if state.Ephemerals, err = in.owned(ctx, id, owned); err != nil {
			return nil, err
		}
		state.Watches = watches[id]
		list = append(list, state)
	}
	return list, nil
}

func (in inspector) sessionIDs() []int64 {
	ids := store.Get(in.store, func(s *fsm.State) []int64 { return s.Sessions.Keys() })
	slices.Sort(ids)
	return ids
}

// sessionState is a session without what it watches and owns; of that, what it owned. Nothing when there is none.
func (in inspector) sessionState(id int64) (s sdk.SessionState, owned []tree.Owned) {
	c := in.connections
	c.view(func() {
		registered := c.state.Sessions.Get(id)
		if registered == nil {
			return
		}
		s = sdk.SessionState{ID: id, Timeout: registered.After(), Here: c.served[id] != nil}
		if registered.Opened != 0 {
			s.Opened = time.UnixMilli(registered.Opened)
		}
		owned = c.state.Tree.Owned(id)
	})
	return s, owned
}

// owned are the paths of a session's ephemerals, ascending.
func (in inspector) owned(ctx context.Context, id int64, nodes []tree.Owned) (paths []string, err error) {
	for some := range slices.Chunk(nodes, listed) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		in.store.View(func(s *fsm.State) { paths = s.Tree.OwnedPaths(paths, id, some) })
	}
	slices.Sort(paths)
	return paths, nil
}

// watchesBySession are the watches of the sessions that this node serves.
func (in inspector) watchesBySession(ctx context.Context) (map[int64][]sdk.Watched, error) {
	by := make(map[int64][]sdk.Watched)
	some := make([]sessionsWatch, 0, listed)
	for next, more := 0, true; more; more = next != 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		some, next = in.someWatches(some[:0], next)
		for _, w := range some {
			by[w.session] = append(by[w.session], w.Watched)
		}
	}
	return by, nil
}

// sessionsWatch is a watch and whose it is.
type sessionsWatch struct {
	session int64
	sdk.Watched
}

// someWatches appends what stands in the next places of the watch table.
func (in inspector) someWatches(dst []sessionsWatch, from int) (some []sessionsWatch, next int) {
	c := in.connections
	c.view(func() {
		next = c.watch.Some(from, listed, func(id watch.ID, kind watch.Kind, path string) {
			dst = append(dst, sessionsWatch{c.byID[id].Info().ID, sdk.Watched{Path: path, Type: watchType(kind)}})
		})
	})
	return dst, next
}

func watchType(kind watch.Kind) sdk.WatchType {
	switch kind {
	case watch.Child:
		return sdk.WatchChildren
	case watch.Persistent:
		return sdk.WatchPersistent
	case watch.Recursive:
		return sdk.WatchRecursive
	}
	return sdk.WatchData
}

// Activity tells whether a node has had work for more than one processor. The counts begin when the node is opened.
type Activity struct {
	Serial   int64 // writes that were alone in their log entry, and came from the same session as the write before
	Other    int64 // all other records of the log, reads and events
	Snapshot bool  // the node reads an image of its tree now, for example to write a snapshot
}

// activity counts the records that Apply gets. The lock of the state guards it.
type activity struct {
	serial, other int64
	session       int64 // of the last record that was alone
}

// count takes the records of one entry.
func (a *activity) count(txns []txn.Txn) {
	txns, _ = fsm.SplitClock(txns)
	switch {
	case len(txns) != 1 || txns[0].Kind != txn.Write:
		a.other += int64(len(txns))
	case txns[0].Session == a.session:
		a.serial++
	default:
		a.other++
		a.session = txns[0].Session
	}
}

// Activity tells what this node has done.
func (n *Node) Activity() Activity {
	c := &n.counts
	return store.Get(n.store, func(s *fsm.State) Activity {
		return Activity{Serial: c.activity.serial, Other: c.activity.other + c.reads.Load() + c.events.Load(), Snapshot: s.Tree.Captured()}
	})
}

// slowEvery is the shortest time between two lines about slow writes, and between two about slow reads.
const slowEvery = time.Second

// slowLog writes a line for a request that took long, but not for each of many.
type slowLog struct {
	mu     sync.Mutex // guards the rest
	last   time.Time  // when a line was written
	silent int        // slow requests since then
}

// slowRequests logs the requests that took long.
type slowRequests struct {
	log           log
	leadership    *leadership
	logger        *slog.Logger
	writes, reads slowLog
}

// newStopwatch returns a stopwatch that logs the requests that take longer than a limit; nil without a limit.
func newStopwatch(limit time.Duration, l log, leadership *leadership, logger *slog.Logger) *session.Stopwatch {
	if limit <= 0 {
		return nil
	}
	return &session.Stopwatch{Limit: limit, Report: (&slowRequests{log: l, leadership: leadership, logger: logger}).logSlow}
}

// due reports whether a slow request gets a line, and how many before it have got none.
func (l *slowLog) due() (more int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.last) < slowEvery {
		l.silent++
		return 0, false
	}
	more, l.last, l.silent = l.silent, now, 0
	return more, true
}

// logSlow says where the time of a request went.
func (s *slowRequests) logSlow(r *session.Slow) {
	message, lines := "slow read", &s.reads
	if r.Kind.Writes() {
		message, lines = "slow write", &s.writes
	}
	more, ok := lines.due()
	if !ok {
		return
	}
	args := []any{"path", r.Path, "request", r.Kind, "took", rounded(r.Total()), "queue", rounded(r.Queue)}
	args = append(append(args, s.slowParts(r)...), "reply", rounded(r.Reply))
	if !r.Given {
		args = append(args, "answer", "none: the session ended here before")
	}
	if more > 0 {
		args = append(args, "more", more)
	}
	s.logger.Warn(message, append(args, describe(r.Who)...)...)
}

// slowParts returns the fields for the time between the queue and the reply.
func (s *slowRequests) slowParts(r *session.Slow) []any {
	if !r.Kind.Writes() {
		return []any{"catch_up", rounded(r.State), "read", rounded(r.Read)}
	}
	if written := s.log.Written(r.Index); written > 0 && s.leadership.OwnTerm() != 0 {
		written = min(written, r.Log)
		return []any{"log_write", rounded(written), "replication", rounded(r.Log - written), "apply", rounded(r.Apply)}
	}
	return []any{"leader", rounded(r.Log), "apply", rounded(r.Apply)} // the leader knows how long it wrote and copied
}

func rounded(d time.Duration) time.Duration { return d.Round(10 * time.Microsecond) }

// timeEntry notes that an entry of the log is applied, which came at a time. The caller holds the state.
func timeEntry(stopwatch *session.Stopwatch, index uint64, arrived time.Duration) {
	if stopwatch != nil {
		stopwatch.Index, stopwatch.Arrived = index, arrived
	}
}
