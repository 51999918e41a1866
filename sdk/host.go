package sdk

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// Host is what the core offers to frontends. All of it may be called at any time by many goroutines.
//
// Optional interfaces such as [Snapshotter] describe further capabilities. Call them through [Complete].
//
// A member that is starting answers no login and no read. These calls wait for the first election, and fail with
// ErrNotServing after [OutageDelay]. At the only voter, and for a feed from Follow, they wait until the member has caught
// up.
type Host interface {
	// Open makes or resumes a session. It is replicated before Open returns. Errors: ErrNoSession, ErrAhead,
	// ErrNotServing, or what ctx says.
	Open(ctx context.Context, login Login) (Session, error)

	// Follow gives the committed transactions that are wanted, in order, none missing. When some of them are no
	// longer kept the error is a *CompactedError.
	Follow(ctx context.Context, want Following) (Feed, error)

	// Status tells how this node is.
	Status(ctx context.Context) (Status, error)
}

// Following is what a follower wants of the change log. A transaction is given with those of its changes that fit both
// filters, and left out when there are none. So that a follower with a filter knows how far it has come, it gets a
// transaction without changes, a progress mark, when it has caught up and the last one was left out, and now and then
// before: everything up to its Zxid has been looked through.
type Following struct {
	From  int64        // a zxid: what comes after it; 0 for all there ever were
	Paths []string     // patterns of [ParseGlob], of which one must fit; none: every path
	Kinds []ChangeKind // none: every kind

	// Details asks for Transaction.Writer and Change.Previous. A server knows them only with the key feed.details, and only
	// for transactions that it has applied itself: not for those that it has loaded from a snapshot. It always
	// knows the previous values of a counted subtree, up to 8 MiB of them in one transaction.
	Details bool

	// Linger makes Feed.Next collect changes: after it has returned all that there was, it returns no more for this long.
	// Above 1,000 transactions a second the time grows with the rate, up to fourfold. A change after a pause comes at once.
	// A plugin cannot set it; see plugins.Spec.
	Linger time.Duration
	// Backpressure slows down the writes that pass the filter when this reader nears the end of the change log, so that it
	// misses none. A reader that stalls for a second slows nothing. For a plugin, plugins.Spec must allow it.
	Backpressure bool

	// Patient makes Feed.Next wait through an [Outage]. It suits a feed that serves no client, and a frontend that follows an
	// [OutageSignal].
	Patient bool

	// RightsAfter makes a feed of [IdentityReader.FollowAs] end with [ErrRightsChanged] when a change of accounts, roles or
	// spaces after this zxid hides or reveals nodes within Paths. Pass the zxid of the reader's snapshot. For the time before
	// the feed starts, the server also reports a change that it cannot rule out. With nil, the feed continues with the new
	// rights. Servers up to 0.6.0 cannot do this, and a plugin gets CodeUnimplemented.
	RightsAfter *int64

	// WholeBelow is the root of a subtree that the reader mirrors. A later ACL can hide a change in it that the reader could
	// read at the time. A feed of [IdentityReader.FollowAs] then ends with a *CompactedError, instead of giving the rest of that
	// transaction. It also ends if a space there was removed later. Servers up to 0.8.0 ignore this field.
	WholeBelow string
}

// Feed is one follower's place in the change log. It is used by one goroutine at a time.
type Feed interface {
	// Next waits until there is something and fills dst with whole transactions. A follower that was too slow gets
	// a *CompactedError, once the transactions it has not seen are no longer kept. During an [Outage] it fails with
	// ErrNotServing instead of waiting, so that no client watches a member that hears of no change; see Following.Patient.
	Next(ctx context.Context, dst []Transaction) (int, error)
	// Close ends the feed; it costs the core nothing to forget it.
	Close() error
}

// ErrCompacted is what a *CompactedError is, for errors.Is.
var ErrCompacted = errors.New("changes are no longer kept")

// ErrRightsChanged is the gap that Following.RightsAfter asks for. Only Feed.Next returns it, in an error that also wraps a
// *CompactedError with the server's current zxid. Read the nodes again, as after any gap.
var ErrRightsChanged = errors.New("the reader's rights have changed")

// CompactedError says that the feed begins after Floor: transactions up to and including it are no longer kept.
type CompactedError struct{ Floor int64 }

// Error names the floor.
func (e *CompactedError) Error() string {
	return ErrCompacted.Error() + ": the feed begins after zxid 0x" + strconv.FormatInt(e.Floor, 16)
}

// Is makes errors.Is(err, ErrCompacted) true.
func (e *CompactedError) Is(target error) bool { return target == ErrCompacted }

// Role is what a node is in its cluster.
type Role string

// The roles. A node without a leader is a candidate or a follower, and is not serving.
const (
	RoleLeader    Role = "leader"
	RoleFollower  Role = "follower"
	RoleObserver  Role = "observer"
	RoleCandidate Role = "candidate"
)

// Status is how a node is. Why says in words why it is not serving.
type Status struct {
	NodeID   string
	Role     Role
	Leader   string // id of the leader, "" for none known
	Term     uint64
	Zxid     int64 // last applied
	Floor    int64 // the feed begins after this zxid
	Last     int64 // of the newest transaction in the feed, or the floor
	InMemory int64 // the feed has the transactions after this zxid in memory, and earlier ones on disk; 0 from releases up to 0.3.0
	Serving  bool
	Why      string
	Warnings []string // what somebody should see to though the node serves, such as little space on the disk
	Members  []Member // of the cluster, by id
	Learners []string // ids of the members that follow this node, in order, while it leads

	Frontend string // the name of the asking frontend in the configuration; "" from releases up to 0.6.0

	LoginRequired bool // clients without a login can read nothing from this server, whatever ACLs say
	HasAccounts   bool // the cluster has or had accounts, roles or spaces

	Nodes        int64
	Ephemerals   int64
	DataSize     int64 // bytes of paths and data
	Sessions     int64 // in the whole cluster
	Watches      int64 // on this node
	WatchedPaths int64 // on this node
}

// Member is one node of a cluster.
type Member struct {
	ID       string
	Addr     string // host:port for the other nodes
	Clients  string // host:port for ZooKeeper clients; "" while the node has not told
	Observer bool   // has no vote
}

// Inspector is a Host that can list what it holds, for people who look for what costs or leaks. A list costs as much as
// it is long.
type Inspector interface {
	// Sessions lists the sessions of the cluster, by id. The list is not of one moment; what was there all the while is in
	// it.
	Sessions(ctx context.Context) ([]SessionState, error)
}

// Surveyor is a Host that can ask the members of its cluster how they are.
type Surveyor interface {
	// MemberStates asks all members at once, also without a quorum, and lists them by id. It takes less than a second.
	MemberStates(ctx context.Context) []MemberState
}

// MemberState is a member of the cluster, and how it is.
type MemberState struct {
	Member
	Leads     bool
	LastIndex uint64 // of its log; 0: not known
	Behind    uint64 // entries of the log that it lacks and another member has
	Problem   string // why it does not answer, or takes no part; "": it is well
	Waits     bool   // it is an observer, and gets a vote when it has the log
}

// Leveler is a Host that knows which releases the members of its cluster run.
type Leveler interface {
	// FeatureLevels asks the members. It takes as long as the slowest answer, some seconds at most.
	FeatureLevels(ctx context.Context) FeatureLevels
}

// FeatureLevels says what a cluster writes, and what its members could read.
type FeatureLevels struct {
	Cluster int            // the cluster writes only what belongs to this level
	Members map[string]int // by id: the newest level that the member supports; 0 if it did not answer
}

// Ender is a Host that can end the sessions of others.
type Ender interface {
	// EndSession ends a session as if its client had closed it: its ephemeral nodes are deleted, and the client learns that
	// it has expired. The error is ErrNoSession if there is none.
	EndSession(ctx context.Context, id int64) error
}

// Operator says who makes a request that only operators may make.
type Operator struct {
	Session    int64      // of the client that asks; 0 if it has none
	Identities []Identity // what the client has proved to be, its address included
}

// OperatorEnder is a Host that ends sessions in the name of an operator. A frontend should prefer it to [Ender], because the
// host checks the permission and names the operator in its audit log.
type OperatorEnder interface {
	// EndSessionAs works like [Ender.EndSession]. The error wraps CodeNoAuth unless the operator is a super user.
	EndSessionAs(ctx context.Context, by Operator, id int64) error
}

// Locator is a Host that knows to which members of its cluster the clients are connected.
type Locator interface {
	// Clients asks all members for their clients, by the id of the session. It takes a second at most; the clients of a
	// member that does not answer are missing.
	Clients(ctx context.Context) map[int64]ClientState
}

// ClientState is the client of a session.
type ClientState struct {
	Member    string     // that serves it
	Connected time.Time  // to that member
	Who       []Identity // what it has proved, its address among it, each as [Identity.Shown]
}

// SessionState is what a session holds.
type SessionState struct {
	ID         int64
	Timeout    time.Duration
	Here       bool      // served by this node; only of such a session the watches are known
	Ephemerals []string  // paths, ascending
	Watches    []Watched // in any order

	Opened time.Time // zero: not known, as of one that the cluster has taken over from ZooKeeper
}

// Watched is one watch of a session.
type Watched struct {
	Path string
	Type WatchType
}

// Snapshotter is a Host that can show a part of the tree as it was at one zxid: where a follower begins that has nothing
// yet, or whose place is no longer kept.
type Snapshotter interface {
	// Snapshot shows the node at path and everything below it. It must be closed.
	Snapshot(ctx context.Context, path string) (Snapshot, error)
}

// Snapshot is a part of the tree as it was after the transaction Zxid. A feed from there misses nothing and repeats
// nothing. It is used by one goroutine at a time.
type Snapshot interface {
	// Zxid is the moment that is shown.
	Zxid() int64
	// Next fills dst with nodes, parents before their children, each as a change of kind Created; io.EOF after the last.
	Next(ctx context.Context, dst []Change) (int, error)
	// Close lets go of it.
	Close() error
}

// Frontend turns some protocol into sessions and operations.
type Frontend interface {
	// Name is a short word for logs, metrics and status.
	Name() string
	// Serve runs until ctx ends and then closes everything it opened. It returns nil when ctx ended it, and the
	// fault otherwise.
	Serve(ctx context.Context, host Host) error
}

// Configurer is a Frontend that takes settings; the host calls Configure once, before Serve.
type Configurer interface {
	// Configure takes the settings of the frontend's section as JSON. The error names the key at fault.
	Configure(settings []byte) error
}

// Readier is a Frontend that can say what it listens on once it does. Ready may be called at any time.
type Readier interface {
	// Ready is nil once the frontend serves; Where is an address to show people, such as "nats://127.0.0.1:4222".
	Ready() (where string, err error)
}

// Warner is a Frontend that can report a fault that does not stop it from serving. The server shows the warning in its
// status and its metrics, and to 'grove doctor'.
type Warner interface {
	// Warning returns one line for an operator, or "" if all is well. It may be called at any time, and must not block.
	Warning() string
}
