package core

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/timescale"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Config is what a node needs to open. Zero values of the limits mean their defaults.
type Config struct {
	ID       string           // of this node in its cluster
	Dir      string           // for everything the node keeps; made when missing, held by one process at a time
	Peer     string           // host:port for the other nodes; default: a free port of 127.0.0.1
	PeerTLS  *tls.Config      // nil: plain
	Members  []cluster.Member // of a new cluster; empty: this node alone
	Join     []string         // instead of Members: peer ports of members of a cluster that lets this node in
	Observer bool             // with Join: without a vote
	GiveUp   <-chan struct{}  // with Join: closed, Open does not wait any longer to be let in; nil: for 30s
	JoinTime time.Duration    // how long a reconfiguration waits for a new member; default 30s
	Clients  string           // host:port where clients find this node, which all members remember; may be empty
	Serves   string           // host:port where this node listens for clients, told to those who ask for the members' state

	PublishClients bool // with Clients: /zookeeper/config has the Clients of all members

	VotersFile string // outside Dir: the node notes its voters there, and founds no cluster of one if it names others; "": none

	Pods *cluster.StatefulSet // instead of Members and Join: the members follow this StatefulSet; may be nil

	// ElectionTimeout is how long the leader may be silent before an election begins: from 100ms to 5s, by default 500ms.
	// Above the default, the other timeouts between members grow in proportion.
	ElectionTimeout time.Duration

	LeaveTime time.Duration // how long a member that this node removes as the leader still serves its sessions; default 0

	OnShortage func(error) // called once when only a restart of the process helps, see replica.Config; nil: not called

	Cipher        disk.Cipher   // encrypts the log and the snapshots; nil: none
	ScrubInterval time.Duration // between two checks of the log and the snapshots; default 1h; negative: never

	Timings Timings

	// Audit is called with every write and every operator's request of a client of this node, and when the server deletes
	// nodes; for those, one member of the cluster calls it as a rule. It must not wait. Nil: not called.
	Audit func(*Audited)
	// AuditReadsParts says that Audit uses Audited.Parts, which saves memory. Otherwise it is called once for each part.
	AuditReadsParts bool

	SlowWrite time.Duration // a client's write or read that takes longer is logged; 0: none is

	// Link serves a connection that the frontends of another member have opened with Node.Link, until it ends. Nil: it is
	// closed.
	Link func(net.Conn)

	// Frontends carries out an operator's valid request about the plugins of this node, after the permission was checked. Many
	// goroutines may call it at once. Nil: the node has no plugins.
	Frontends func(FrontendRequest) MemberFrontends

	// Vitals describes the health of this server to a member that calls Node.VitalsOf. Many goroutines may call it at once,
	// also before Open has returned. Nil: the answer is empty.
	Vitals func() []byte

	// Consumers describes the NATS consumers of some streams of accounts, for the warning of a removal that deletes them.
	// It returns when ctx ends. Many goroutines may call it at once. Nil: the warning names only the streams.
	Consumers func(ctx context.Context, streams []int64) (names []string, complete bool)

	// StreamProgress sets the field Filled in a list of one or more streams. It returns when ctx ends. Many goroutines may
	// call it at once. Nil: lists have no progress.
	StreamProgress func(ctx context.Context, streams []access.Stream)

	// LastCrowded returns when this server last turned a client away, or let it wait long, for lack of processor time. While
	// any member does so after an event that makes clients reconnect, sessions and leases last up to a minute longer.
	// Many goroutines may call it at once. Nil: never.
	LastCrowded func() time.Time

	FixedMembers bool           // refuse reconfigurations
	ReadOnly     bool           // without a quorum, serve clients that are content with reading
	Super        []sdk.Identity // who may do everything

	// IsSuper replaces Super, for a list that can change. A connection keeps the answer that it got at its login. The
	// function must not wait.
	IsSuper func(sdk.Identity) bool

	// ListedFor returns the root of etcd's keys that a certificate with a common name may use at every port, or "". When a
	// name leaves the list, pass its ListedClient to Node.Revoke. The function must not wait. Nil: no name is listed.
	// loggedIn says that the client has also given a password or a token.
	ListedFor func(commonName string, loggedIn bool) (root string)

	// HasSuper reports whether the list of IsSuper has an entry now. The function must not wait. Nil: it has one.
	HasSuper func() bool

	// FileUser returns the identities of a user of the configuration if the password is right. An account with the same name
	// hides the user. HasFileUser reports whether there is such a user. The functions must not wait. Nil: there are none.
	FileUser    func(user, password string) []sdk.Identity
	HasFileUser func(user string) bool

	// VerifyToken returns the user of an OpenID Connect provider's token. The node calls it for each login with such a token,
	// from many goroutines. An error that wraps sdk.ErrNotServing is no failed login. Nil: there is no provider.
	VerifyToken func(ctx context.Context, token string) (ProviderUser, error)

	// Logins gets every login that the node checks itself. Nil: failures are neither logged nor slowed down.
	Logins sdk.LoginGuard

	// FirstAdmin gets an account with the role admin before this node opens a session, unless the cluster has ever had an
	// account. Nil: there is none.
	FirstAdmin *FirstAdmin

	// CloseRoot makes "/" private, and /grove and /zookeeper read-only, before this node opens a session, unless the ACL of "/"
	// was ever set. Every client can still list its own part of "/".
	CloseRoot bool

	LoginRequired bool // told in sdk.Status: the frontends let nobody read without a login

	// AccountStreams says whether every account and every user of a provider gets a stream on demand (sdk.Stream), as a
	// token with a limit does. It is "false" (the default) or "true". "confirmed" and "auto" mean "true".
	// "spaces" is like "true", but the new stream of a user with a role in a space has only the paths of that user's roles.
	AccountStreams string

	// PlanStreams regularly gets the number of those streams, or 0 while AccountStreams is not in effect. It may be nil.
	PlanStreams func(count int)

	Digest digest.Algorithm // of the identities that passwords prove, the same on every node; default SHA-1

	PeerListener net.Listener // optional: used instead of Peer

	MinTimeout time.Duration // of a session; default 4s
	MaxTimeout time.Duration // of a session; default 40s
	Tick       time.Duration // how often sessions are reported to the leader and looked through; default 500ms, or an eighth of MinTimeout

	MaxUnanswered int // operations of one session before its frontend has to wait; default session.DefaultWindow, session.MaxWindow at most
	MaxWriteRate  int // writes a second of one session; 0: no limit

	MaxUserSessions int // of one user who is no superuser, in the whole cluster; 0: no limit

	MaxWatches int // of one session, on the node that serves it; who asks for more is let go; default 1<<20

	Sweep   time.Duration // how often the leader looks for empty containers; default 1m
	Compare time.Duration // how often the leader has the data of all nodes compared; default 10m; negative: never

	SnapshotEntries  uint64        // log entries that make a snapshot due; default replica's
	SnapshotInterval time.Duration // how often that is looked at; default replica's
	SnapshotBytes    int           // bytes of log that make a snapshot due at once; default replica's
	SnapshotTrailing uint64        // log entries kept behind a snapshot, for nodes a little behind; default replica's
	SegmentSize      int           // bytes of a file of the log, which is allocated whole; default replica's

	Disk disk.FileSystem  // optional: what the files of the log are written to; see replica
	Now  func() time.Time // the wall clock, by which transactions are stamped; default time.Now. Sessions are timed by what was heard

	MinFree uint64 // bytes of free disk space below which the node is short of space; default 512 MiB

	// Memory returns for how much data the node has memory, when its data takes so many bytes now. The node calls it several
	// times a second, and pauses while the data exceeds its capacity. When no majority of the voters has room, the cluster
	// takes only deletes. Nil: no limit.
	Memory func(data int64) MemoryBudget

	// SharedWriteRate is how many small writes a second the sessions of this node may pipeline together while other clients
	// wait for single writes. Spaces that compete divide the same rate, in the whole cluster. By default the node finds the
	// rate from the delay of its writes; negative: no limit.
	SharedWriteRate int

	// ClientMemory is the budget, in bytes, for all that clients make the node hold besides the data. The default is a quarter
	// of the memory limit, or 2 GiB without one.
	ClientMemory int64

	MaxData   int            // the largest sdk.Op.Size of a write, through any frontend; 0: no limit
	MaxDataOf map[string]int // replaces MaxData for single frontends, by their names

	Ensemble Ensemble // connects with a ZooKeeper ensemble for a migration; nil: there can be none

	// FeedDiskBytes is how far the change log reaches back in files of the data folder, behind the part in memory that Feed
	// limits. A change counts as its path, its data and 128 bytes. 0: the node keeps no such files, and deletes those it has.
	FeedDiskBytes int64
	FeedDiskAge   time.Duration // after which those files drop a change; 0: no limit

	// UnreadBytes is how much of its unread changes a subscription keeps beyond the change log. The default is 64 MiB.
	UnreadBytes int64

	// KeyHistoryBytes limits the files with the earlier revisions of keys; see sdk.KeyRetention. Beyond it, the oldest count as
	// compacted. Their index may take as much again. The default is 2 GiB.
	KeyHistoryBytes int64

	Feed   feed.Limits
	Engine sdk.Engine // runs validators; nil: none

	// Logger gets the log; nil: there is none. The node calls it while it holds locks, and from the goroutines of raft, so
	// its handler must not wait. One that writes to a pipe or a disk needs a queue that drops lines when it is full.
	Logger *slog.Logger
}

// Timings are functions that a node calls with the time that something took. They must not wait. Nil: not called.
type Timings struct {
	Sync     func(time.Duration) // a sync of the log to the disk
	Snapshot func(time.Duration) // writing a snapshot
	Election func(time.Duration) // from the loss of a leader, or the start, until this node knows a leader
}

var nodeName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`) })

func (c *Config) applyDefaultsAndValidate() error {
	setDefault(&c.ElectionTimeout, timescale.Default)
	setDefault(&c.MinTimeout, 4*time.Second)
	setDefault(&c.MaxTimeout, 40*time.Second)
	setDefault(&c.Tick, min(500*time.Millisecond, c.MinTimeout/8))
	setDefault(&c.MaxUnanswered, session.DefaultWindow)
	setDefault(&c.MaxWatches, 1<<20)
	setDefault(&c.Sweep, time.Minute)
	setDefault(&c.Compare, 10*time.Minute)
	setDefault(&c.JoinTime, 30*time.Second)
	setDefault(&c.MinFree, 512<<20)
	setDefault(&c.KeyHistoryBytes, 2<<30)
	setDefault(&c.UnreadBytes, 64<<20)
	setDefault(&c.Feed, feed.Default())
	c.Clients = everywhere(c.Clients)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	switch {
	case !nodeName().MatchString(c.ID):
		return fmt.Errorf("node id %q is not a name of at most 63 letters, digits, dots, dashes and underscores", c.ID)
	case len(c.Clients) > roster.MaxText || strings.ContainsAny(c.Clients, "\r\n;"):
		return fmt.Errorf("the address for clients, %q, is not host:port", c.Clients)
	case c.MaxUnanswered < 1 || c.MaxUnanswered > session.MaxWindow:
		return fmt.Errorf("the limit of unanswered operations of a session is %d: it must be from 1 to %d", c.MaxUnanswered, session.MaxWindow)
	case c.MaxWatches < 1:
		return fmt.Errorf("the limit of watches of a session is %d: it must be at least 1", c.MaxWatches)
	case c.MaxWriteRate < 0 || c.MaxUserSessions < 0 || c.ClientMemory < 0:
		return errors.New("the rate of writes, the sessions of a user and the memory for clients must not be negative")
	case c.FeedDiskBytes < 0 || c.FeedDiskAge < 0:
		return errors.New("the limits of the change log on disk must not be negative")
	case c.KeyHistoryBytes < 0:
		return errors.New("the limit of the earlier revisions of keys must not be negative")
	case c.ElectionTimeout < minElectionTimeout || c.ElectionTimeout > maxElectionTimeout:
		return fmt.Errorf("the election timeout is %v: it must be from %v to %v", c.ElectionTimeout, minElectionTimeout, maxElectionTimeout)
	case c.Dir == "":
		return errors.New("the data folder is not set")
	case c.MinTimeout > c.MaxTimeout:
		return fmt.Errorf("the smallest session time-out, %v, is longer than the largest, %v", c.MinTimeout, c.MaxTimeout)
	case c.Tick <= 0 || c.Tick > c.MinTimeout/4:
		return fmt.Errorf("the tick is %v: it must be more than 0, and at most a quarter of the smallest session time-out, %v", c.Tick, c.MinTimeout)
	}
	return nil
}

// everywhere puts an address that means all interfaces as ZooKeeper does, 0.0.0.0:PORT. For that, clients take the host
// that stands in front in /zookeeper/config; some cannot read [::]:PORT.
func everywhere(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return address
	}
	return net.JoinHostPort("0.0.0.0", port)
}

func setDefault[T comparable](v *T, to T) {
	var zero T
	if *v == zero {
		*v = to
	}
}

// hasSuper reports whether any identity is that of a superuser.
func (c *Config) hasSuper() bool {
	if c.IsSuper != nil {
		return c.HasSuper == nil || c.HasSuper()
	}
	return len(c.Super) > 0
}

func (c *Config) hasFileUser(name string) bool { return c.HasFileUser != nil && c.HasFileUser(name) }

// now returns the time of the wall clock.
func (c *Config) now() time.Time {
	if c.Now != nil {
		return c.Now()
	}
	return time.Now()
}

// isSuper reports whether an identity is that of a superuser.
func (c *Config) isSuper(identity sdk.Identity) bool {
	if c.IsSuper != nil {
		return c.IsSuper(identity)
	}
	return slices.Contains(c.Super, identity)
}

// The range of Config.ElectionTimeout.
const (
	minElectionTimeout = 100 * time.Millisecond
	maxElectionTimeout = 5 * time.Second
)

// scale returns by how much the timeouts between members grow.
func (c *Config) scale() timescale.Scale { return timescale.Scale(c.ElectionTimeout) }

// raftTimeout returns the election timeout that raft gets, or 0 for the default of package replica, which tests can raise.
func (c *Config) raftTimeout() time.Duration {
	if c.ElectionTimeout == timescale.Default {
		return allowedSilence(c.MaxData)
	}
	return max(c.ElectionTimeout, allowedSilence(c.MaxData))
}
