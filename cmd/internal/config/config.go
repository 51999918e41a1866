package config

import (
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Config holds the checked settings of one server. The table in settings.go maps each key to a field, and has its help
// text.
type Config struct {
	NodeID       string
	DataDir      string
	MinFree      int64         // with fewer bytes of free disk space, the server pauses or the cluster accepts only deletes
	MemoryLimit  int64         // bytes for the server and its frontends, or MemoryAuto, or MemoryOff
	ClientMemory int64         // bytes for requests, replies and watches; 0: a share of the limit
	Scrub        time.Duration // time between two checks of the log and the snapshots; 0 means never
	Sweep        time.Duration // time between two searches for empty containers

	Keys datakey.Source // of the encryption at rest

	Listen  Listen
	Members []Member // all members of a new cluster, including this server; empty for a single server
	Cluster Cluster

	Kubernetes Kubernetes

	Super    []sdk.Identity // the identities of auth.super; see also Superusers
	Monitors []sdk.Identity // those of auth.monitors, which see the names of all teams at the admin port
	Digest   digest.Algorithm
	SASL     SASL
	Kerberos kerberos.Config // without a keytab, no client can log in by Kerberos
	TLS      TLS

	Providers []Provider // of OpenID Connect

	FirstAdmin string // the file of auth.first_admin; see ReadFirstAdmin
	CloseRoot  bool   // only superusers may change a root whose ACL was never set

	RequireLogin bool // no client port serves a client without a login; Load then fills ZooKeeper.Require

	Session  SessionLimits
	Snapshot Snapshot
	Feed     FeedLimits
	Log      Log

	ZooKeeper ZooKeeper
	HTTP      HTTP
	NATS      NATS
	Etcd      Etcd
	Frontends []Frontend // third-party plugins, in the order in which the server starts them
}

// Listen holds the addresses of the server's ports, each as HOST:PORT. Port 0 selects a free port. An empty address
// switches a port off; Peer is never empty.
type Listen struct {
	ZooKeeper    string
	ZooKeeperTLS string
	HTTP         string // see PlainHTTP
	HTTPTLS      string
	Admin        string
	Peer         string
}

// DefaultHTTP is the default of listen.http. The digits of its port spell GROV on the keys of a phone.
const DefaultHTTP = "127.0.0.1:4768"

// PlainHTTP returns the address for HTTP without TLS, or "" for none. A server without a plain ZooKeeper port opens a plain
// HTTP port only if the user chose an address for it.
func (l *Listen) PlainHTTP() string {
	if l.HTTP == DefaultHTTP && l.ZooKeeper == "" {
		return ""
	}
	return l.HTTP
}

// Member names one member of the cluster and the address of its peer port.
type Member struct {
	ID   string
	Addr string
}

// Cluster says how the server takes part in its cluster.
type Cluster struct {
	Join     []string      // peer addresses of members of the cluster that the server joins
	Observer bool          // the server joins without a vote
	Clients  string        // the address that the server advertises to clients; may be empty
	Reconfig bool          // clients may change the members
	ReadOnly bool          // without a quorum, the server still serves read-only sessions
	Compare  time.Duration // time between two comparisons of the members' data; 0 means never

	ElectionTimeout time.Duration // for which the leader may be silent
	PublishClients  bool          // /zookeeper/config has the members' addresses for clients
}

// SASL lists the users who can log in by DIGEST-MD5.
type SASL struct {
	Users        []sasl.User
	UsersFile    string // an optional file with more users, one NAME:PASSWORD on each line; see AllUsers
	EnsembleFile string // an optional file with the login for a ZooKeeper ensemble that the cluster follows
	AllowFailed  bool   // clients continue without an identity after a failed login
}

// TLS names the PEM files for the TLS ports. The server reads its certificates and keys again when they change.
type TLS struct {
	// These fields apply to clients.
	Certificate string
	Key         string
	ClientCA    string // the authorities that sign the clients' certificates
	ClientAuth  string // none, want or need

	Admin string // whether the admin port uses Certificate: off, on, need (a client certificate) or login (that, or a login)

	// These fields apply to connections between members. If they are empty, the members use no TLS.
	PeerCertificate, PeerKey, PeerCA string
	PeerCommonName                   bool // accept a certificate that has its host only in the common name
}

// AdminClientAuth returns what ClientAuth would be for the admin port, or "" if that port has no TLS.
func (t TLS) AdminClientAuth() string {
	return map[string]string{"on": "none", "need": "need", "login": "want"}[t.Admin]
}

// AdminUsesClientCA reports whether the admin port asks for client certificates.
func (t TLS) AdminUsesClientCA() bool { return t.Admin == "need" || t.Admin == "login" }

// SessionLimits bounds the timeout that a client may ask for, and the resources of its session.
type SessionLimits struct {
	MinTimeout      time.Duration
	MaxTimeout      time.Duration
	MaxUnanswered   int // with this many unanswered requests, the server reads no more of them
	MaxPerUser      int // 0: no limit
	MaxWriteRate    int // writes a second; 0: no limit
	SharedWriteRate int // the same for all pipelines together, beside single writes; 0: by their delay; -1: no limit
	MaxWatches      int // the server disconnects a client that asks for more watches
}

// Snapshot says when the server writes a snapshot, which lets it shorten the log.
type Snapshot struct {
	Entries  uint64        // a snapshot is due after this many log entries
	Interval time.Duration // time between two checks whether one is due
}

// FeedLimits bounds the change log in memory and on disk. Each part drops its oldest changes when it exceeds a limit.
type FeedLimits struct {
	MaxBytes int64
	MaxAge   time.Duration
	Details  bool // the change log also keeps writers and previous data

	DiskBytes int64         // a size, FeedDiskAuto or FeedDiskOff; see Config.FeedDiskBytes
	DiskAge   time.Duration // 0: no limit
}

// Log says what the server logs, and how.
type Log struct {
	Level  string        // debug, info, warn or error
	Format string        // text or json
	Audit  string        // the file of the audit log; empty for no audit log
	Slow   time.Duration // the server logs a request that takes longer; 0 turns that off
}

// ZooKeeper configures the frontend for ZooKeeper clients.
type ZooKeeper struct {
	Words          []string // the four-letter words that it answers; empty for zookeeper.DefaultWords
	MaxConnections int      // 0 means no limit
	MaxPerAddress  int      // 0 means no limit

	MaxFrame         int  // the longest request, in bytes
	CutOversized     bool // a longer request closes its connection
	HandshakeTimeout time.Duration
	WriteTimeout     time.Duration
	Require          []string // a client must log in with one of these schemes; empty if it need not log in
}

// HTTP configures the console and the HTTP API.
type HTTP struct {
	Hosts []string // more host names that requests without TLS may use for this server
}

// NATS configures the NATS frontend, which publishes every change.
type NATS struct {
	Enabled bool
	URL     string // external NATS servers; empty for an embedded server

	// These fields apply to the embedded server.
	Listen     string
	StoreDir   string   // empty for a folder in DataDir
	Rest       bool     // the embedded JetStream is off while no client uses it
	Replicated string   // whether the members' embedded servers form a NATS cluster: true, false or auto
	Users      []string // each NAME:PASSWORD
	UsersFile  string   // an optional file with more users

	// These fields say how clients reach the embedded server.
	Advertise    string // HOST:PORT; empty for Listen
	PingInterval time.Duration
	PingMax      int
	Domain       string // of JetStream; may be empty

	// These fields describe the stream.
	JetStream bool // if false, there is no stream, and only connected subscribers get a message
	Stream    string
	MaxBytes  int64
	Replicas  int

	AccountStreams string // see core.Config

	AccountMaxBytes int64 // of each stream that an account has for itself
	LimitHandshakes bool  // the embedded server closes new TLS connections beyond a rate

	// These fields describe the messages.
	Subject      string   // the prefix of every subject
	Cluster      string   // the cluster's name in message IDs
	Body         string   // raw, json, cloudevents or cloudevents-binary
	Data         string   // public, open or all
	Details      bool     // messages have the writer and the previous data
	Paths, Kinds []string // filters for the changes to publish; an empty filter passes all
	Snapshot     bool     // the frontend publishes all nodes after a gap, and answers requests for a snapshot
	Backpressure string   // auto, true or false
	Elect        bool     // only one member publishes

	// These fields configure the key-value mirror and the service for requests.
	KV       string // the bucket that mirrors KVPath; empty for no mirror
	KVPath   string
	Service  string   // the prefix of the service's subjects; empty for no service
	Requests bool     // the service answers get, list and set, and not only status
	Writes   []string // patterns of the paths that set may write

	// These fields name optional files.
	Credentials, Secret, Token string
	TLSCA, TLSCert, TLSKey     string
}

// Frontend describes one plugin process: the command that starts it, its settings and its permissions.
type Frontend struct {
	Name    string
	Command string
	Args    []string
	Env     []string // each NAME=VALUE, or NAME for the server's own value; sorted
	Config  map[string]any
	Grant   []string
	SHA256  string // the checksum that the command's file must have, in lower-case hex; empty for any
	Listen  string // the address of the socket that the server holds for the frontend; empty for none
	TLS     bool   // that socket uses tls.certificate
	Trusted bool   // the process runs without a sandbox
}
