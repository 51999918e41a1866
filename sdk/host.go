package sdk

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// Host is what the core offers to frontends. All of it may be called at any time by many goroutines.
//
// A release may add methods, so every implementation outside Grove embeds another Host or [UnimplementedHost]. A host that
// hides data or limits rights must embed UnimplementedHost, or the next method would get round it.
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

	// Snapshot shows the node at path and everything below it. It must be closed.
	Snapshot(ctx context.Context, path string) (Snapshot, error)

	// FollowAs works like Follow, for a client. Pass the identities from LogIn or from the reply to [OpAuth], and an empty
	// list for a client without a login.
	//
	// It gives a change if the identities could read the node then and, unless the
	// change is a delete, still can, and no change of its ACL has shut them out in between. They get the change of an ACL if
	// they could read the node before or after it: read that node again, because it may have appeared or vanished for them.
	// Set Following.RightsAfter to learn when roles or spaces hide or reveal nodes, and Following.WholeBelow to get no
	// transaction from which a later ACL has removed a change.
	//
	// A server does not know the ACL of every private change from before its last snapshot load. Such a change gives a
	// *CompactedError, so that nothing is missed silently.
	FollowAs(ctx context.Context, who []Identity, want Following) (Feed, error)

	// SnapshotAs works like Snapshot, and leaves out each node that the identities may not read, also the one
	// at path. Nodes below such a node are shown if their own ACLs allow that.
	//
	// A client's snapshot has a limited time. A frontend that reads for itself adds an identity of [SchemeFrontend], which
	// reveals no node: its snapshot then lasts while it reads.
	SnapshotAs(ctx context.Context, who []Identity, path string) (Snapshot, error)

	// Sync returns when this member has applied every write that any member had acknowledged before the call. It rests on no
	// clock. Calls at the same time share their work. The error is ErrNotServing, or that of ctx.
	Sync(ctx context.Context) error

	// AwaitOutage returns the state of the member as soon as it is not the known one. Frontends use it through an
	// [OutageSignal].
	AwaitOutage(ctx context.Context, known Outage) (Outage, error)

	// Clients and their logins.

	// Admit registers a client at the gate, which limits what each client can take. Every operation of a session passes the
	// gate without the frontend's help. A frontend only has to report the memory that it holds for a client itself.
	//
	// The result is the gate's record of one connection or request. The address is the client's, without a port, or "". The
	// gate calls disconnect at most once, when it gives the client up; the error wraps ErrOverwhelmed. That function may be
	// nil, and must not wait.
	Admit(frontend, address string, disconnect func(why error)) Client

	// LogIn returns the identities that credentials prove. Pass them to Open, FollowAs and SnapshotAs, which end with
	// ErrRevoked when the credentials do. The server logs, counts and delays a failure. The errors are ErrWrongLogin,
	// ErrTooManyLogins, ErrNoAccount, ErrNotServing and that of ctx. A repeated login takes about a microsecond.
	LogIn(ctx context.Context, c Credentials) ([]Identity, error)

	// AwaitRights returns what roles allow these identities, as soon as its Version is another than known; pass 0 at first.
	// The error wraps ErrRevoked when their login has ended. Only a frontend that answers from its own copy of the data, or
	// that keeps connections without a session, needs it.
	AwaitRights(ctx context.Context, who []Identity, known uint64) (Rights, error)

	// Keys.

	// ReadKeys evaluates a transaction at a revision, or with 0 at the newest. It changes nothing: the result of a transaction
	// with writes is the one that [OpKeys] would give, if its leases exist and nothing refuses it.
	//
	// ReadKeys, KeyEvents and KeyStatus read the counted subtrees at this member, also without a leader. Like a feed, they
	// ignore roles and ACLs: to answer a client, use GetKeys. After Sync their answers are linearizable. Their errors are
	// CodeNoNode if root is not the root of a counted subtree, CodeFuture, and a *KeysCompactedError.
	ReadKeys(ctx context.Context, root KeyRoot, revision int64, txn *KeyTxn) (*KeyResult, error)

	// KeyEvents returns the next events of a span, from a revision on. It does not wait for new revisions.
	KeyEvents(ctx context.Context, root KeyRoot, span KeySpan, from int64) (KeyEvents, error)

	// KeyStatus returns what the member has of a subtree.
	KeyStatus(ctx context.Context, root KeyRoot) (KeyStatus, error)

	// KeyEventPage works like KeyEvents. It begins at an offset within the first revision: 0, or that of the page before.
	// In the process of a plugin it returns whole revisions.
	KeyEventPage(ctx context.Context, root KeyRoot, span KeySpan, from, offset int64) (KeyEventPage, error)

	// GetKeys returns the keys of a span that the client's roles and the ACLs let it read. Pass the identities from [LogIn].
	// The result has Keys and More, or Count with Query.CountOnly. Its Revision is the newest revision of the subtree.
	//
	// The error wraps CodeNoAuth if the client may not read a single key, if its roles allow no key of a range, or if the ACL
	// of the node above a range denies reading. Other errors are CodeTooLarge, ErrRevoked, ErrNotServing (also if an
	// [Outage] ends the wait), and the errors of ReadKeys. A plugin needs only the grant to read the whole subtree.
	GetKeys(ctx context.Context, who []Identity, root KeyRoot, request KeyRequest) (KeyStepResult, error)

	// CheckKeys says whether a client may see what ReadKeys has read. It covers what [Rights] cannot tell.
	//
	// It returns CodeNoAuth if an ACL keeps the client from reading a key, or from listing the keys of a span. For a
	// key that does not exist, the nearest node above decides. ACLs do not restrict etcd's users and listed certificates. It
	// returns a *KeysCompactedError for revisions from before the removal of a key's space. A superuser passes all checks.
	//
	// It also returns CodeNoAuth unless the client's roles let it read the whole of each span.
	CheckKeys(ctx context.Context, root KeyRoot, who []Identity, reads []KeyRead) error

	// Subscriptions.

	// NextChanges acknowledges changes of a durable subscription, and returns the next changes that the subscriber may read.
	// It creates a subscription that is missing. A request is idempotent, so repeat it after an error, at any member.
	//
	// A final error wraps CodeBadArguments, as when another process has changed the paths, or ErrRevoked. A plugin gets only
	// the changes that its grant feed covers.
	NextChanges(ctx context.Context, by Subscriber, request SubscriptionRequest) (SubscriptionPage, error)

	// ManageSubscriptions lists the subscriptions that a subscriber may manage, or changes a subscription and returns it. An
	// account manages its own, the owner of a space those of its service accounts, and an administrator all. The error wraps
	// CodeNoNode for a subscription that is missing or belongs to another account.
	ManageSubscriptions(ctx context.Context, by Subscriber, command SubscriptionCommand) ([]Subscription, error)

	// The streams of accounts.

	// AwaitStreams returns all streams, as soon as their Version is another than known; pass 0 at first. A frontend stores the
	// changes that a stream may read, also while no client of the account is connected. A plugin needs the grant streams.
	AwaitStreams(ctx context.Context, known uint64) (Streams, error)

	// StreamOf returns the stream of a login. With add, it first adds a stream that the login gets on demand.
	StreamOf(ctx context.Context, who []Identity, add bool) (LoginStream, error)

	// Requests of operators.

	// Measure returns the measurements of this member. It needs no leader.
	Measure(ctx context.Context) (Measures, error)

	// LeaseTTLs returns the time to live of each lease in milliseconds, by id, as this member knows them. It needs no leader.
	LeaseTTLs(ctx context.Context) (map[int64]int64, error)

	// KeyUsers returns the users and roles of a root with the hashes of their passwords, as the requests of package access that
	// make them, in JSON. Unless they are enabled and the identities may manage them, it returns only a space for a root
	// that is closed. It needs no leader.
	KeyUsers(ctx context.Context, root KeyRoot, who []Identity) ([][]byte, error)

	// MoveLeader makes this member hand the leadership to another voter, and returns when that one leads. The frontend decides
	// who may ask; the audit log names the operator. The error wraps ErrNotServing if this member does not lead, and
	// CodeBadArguments if the other is no voter.
	MoveLeader(ctx context.Context, by Operator, member string) error

	// The remaining methods are only for the frontends that are built into the server. A plugin cannot call them.

	// Sessions lists the sessions of the cluster, by id. The list is not of one moment; what was there all the while is in
	// it.
	Sessions(ctx context.Context) ([]SessionState, error)

	// Clients asks all members for their clients, by the id of the session. It takes a second at most; the clients of a
	// member that does not answer are missing.
	Clients(ctx context.Context) map[int64]ClientState

	// EndSessionAs ends a session as if its client had closed it: its ephemeral nodes are deleted, and the client learns that
	// it has expired. The audit log names the operator. The error wraps CodeNoAuth unless the operator is a super user, and
	// is ErrNoSession if there is no session with that id.
	EndSessionAs(ctx context.Context, by Operator, id int64) error

	// MemberStates asks all members at once, also without a quorum, and lists them by id. It takes less than a second.
	MemberStates(ctx context.Context) []MemberState

	// FeatureLevels asks the members. It takes as long as the slowest answer, some seconds at most.
	FeatureLevels(ctx context.Context) FeatureLevels
}

// CompleteHost is the result of [Complete].
type CompleteHost struct{ Host }

// Complete adds nothing, because every host has all methods. Call them on the host itself.
func Complete(host Host) CompleteHost { return CompleteHost{host} }

// Following is what a follower wants of the change log. A transaction is given with those of its changes that fit both
// filters, and left out when there are none. So that a follower with a filter knows how far it has come, it gets a
// transaction without changes, a progress mark, when it has caught up and the last one was left out, and now and then
// before: everything up to its Zxid has been looked through.
type Following struct {
	From  int64        // a zxid: what comes after it; 0 for all there ever were
	Paths []string     // patterns of [ParseGlob], of which one must fit; none: every path
	Kinds []ChangeKind // none: every kind

	// Details asks for Transaction.Writer and Change.Previous. A server knows them only with the key feed.details, and not
	// for transactions that it has loaded from a snapshot. It always knows up to 8 MiB of a transaction's previous values in
	// a counted subtree. But without that key, its files leave out a key's previous value above 1 KiB if the root has a
	// [KeyRetention]. Host.KeyEvents has that value until its revision is compacted.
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

	// RightsAfter makes a feed of [Host.FollowAs] end with [ErrRightsChanged] when a change of accounts, roles or
	// spaces after this zxid hides or reveals nodes within Paths. Pass the zxid of the reader's snapshot. For the time before
	// the feed starts, the server also reports a change that it cannot rule out. With nil, the feed continues with the new
	// rights.
	RightsAfter *int64

	// WholeBelow is the root of a subtree that the reader mirrors. A later ACL can hide a change in it that the reader could
	// read at the time. A feed of [Host.FollowAs] then ends with a *CompactedError, instead of giving the rest of that
	// transaction. It also ends if a space there was removed later.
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

// Operator says who makes a request that only operators may make.
type Operator struct {
	Session    int64      // of the client that asks; 0 if it has none
	Identities []Identity // what the client has proved to be, its address included
	Message    string     // for the audit log; see [Note]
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

// Streams lists the streams of all accounts at one place in the log.
type Streams struct {
	Version uint64 // is never 0, and changes with List and Former
	Zxid    int64  // a stream with an ID up to this one has ended unless it is listed
	List    []Stream
	Former  []FormerSpace
}

// Stream describes one stream of an account.
type Stream struct {
	ID      int64 // the zxid at which it was added
	Account string
	Widened int64 // the last zxid at which a role or a path has added nodes, so that its readers need a snapshot
	Demoted int64 // the last zxid at which its account has lost the role admin; it may keep no earlier value

	// Reader has the identities for FollowAs, SnapshotAs and AwaitRights, which end with the stream. In their feed,
	// Change.Private marks only a change of an ACL that hides the node's earlier values from them.
	Reader []Identity
}

// FormerSpace is a space that was removed. No stream may keep its changes up to Zxid.
type FormerSpace struct {
	Path string
	Zxid int64
}

// LoginStream says which streams concern a login.
type LoginStream struct {
	ID       int64   // of its stream; 0 for none
	OnDemand bool    // it is a token with a limit, and gets its stream when it first needs one
	Visible  []int64 // its stream, and those that it manages

	// Only a Stream.Reader gets these.
	Paths []string // of its stream
	Lacks []string // the spaces in which the account has roles, and its stream no path; none for the stream of tokens
}

// Measures is what a member has measured since it started, and the present state of its log.
type Measures struct {
	Committed, Applied uint64 // indexes of log entries; an entry can have many writes
	LeaderChanges      uint64 // the terms in which this member has known a leader
	Pending            uint64 // writes of this member's clients that are on their way through the log
	Lost               uint64 // those that found no leader, or lost it on the way

	Room    int64 // bytes that the data may grow until the memory or the disk is short; -1 if that is not known
	Differs bool  // the data differs from that of the other members, so this one does not serve
	PeerTLS bool  // the members talk by TLS

	Syncs, Snapshots Histogram // of the log to the disk; the writing of a snapshot
	Peers            []PeerMeasures
}

// PeerMeasures describes the traffic with another member.
type PeerMeasures struct {
	ID             string
	Sent, Received uint64    // bytes
	Failures       uint64    // connections that could not be opened or written
	RoundTrips     Histogram // of heartbeats, which only a leader sends
}

// Histogram counts durations.
type Histogram struct {
	Bounds []time.Duration // ascending
	Counts []uint64        // for each bound, the durations up to it; then all durations
	Sum    time.Duration
}
