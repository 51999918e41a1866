package config

import (
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/digest"
)

// Config is everything that can be set about a server, checked. The keys it comes from stand in [settings].
type Config struct {
	NodeID  string
	DataDir string
	MinFree int64 // bytes of free disk space below which only deletes are taken
	// MemoryLimit is the memory of the server and its frontends in bytes, or memoryAuto, or memoryOff.
	MemoryLimit int64
	Listen      Listen
	Members     []Member // of the cluster, this node among them; none: a cluster of one
	Cluster     Cluster
	Super       []sdk.Identity // who may do everything
	Digest      digest.Algorithm
	Session     SessionLimits
	Snapshot    Snapshot
	Feed        FeedLimits
	// Frontends are the plugin processes of third parties, in the order they are started.
	Frontends []Frontend
	NATS      NATS
	ZooKeeper ZooKeeper
	HTTP      HTTP
	SASL      SASL
	Kerberos  kerberos.Config // without a keytab: nobody logs in by Kerberos
	TLS       TLS
	// Sweep is how often containers and nodes with a time to live are looked through.
	Sweep time.Duration
	Log   Log
}

// Listen holds the addresses of this node, each host:port; port 0 takes a free one.
type Listen struct {
	ZooKeeper    string // "" for none, as for the next four
	ZooKeeperTLS string
	HTTP         string
	HTTPTLS      string
	Admin        string
	Peer         string
}

// Member is one node of the cluster and the address of its peer port.
type Member struct {
	ID   string
	Addr string
}

// Cluster says how this node belongs to its cluster.
type Cluster struct {
	Join     []string      // peer ports of members of a cluster that lets this node in
	Observer bool          // with Join: without a vote
	Clients  string        // where clients find this node; "": where it listens
	Reconfig bool          // members may be changed at run time
	ReadOnly bool          // without a quorum, who is content with reading is served
	Compare  time.Duration // how often the data of all nodes is compared; 0: never
}

// SessionLimits bound the time-out a client may ask for, and what its session may take.
type SessionLimits struct {
	MinTimeout    time.Duration
	MaxTimeout    time.Duration
	MaxUnanswered int // requests; then no more are read
	MaxWatches    int // then it is closed
}

// Snapshot says when the log is cut short by a snapshot: after so many entries, looked at so often.
type Snapshot struct {
	Entries  uint64
	Interval time.Duration
}

// FeedLimits bound the change log: what is older or does not fit is forgotten.
type FeedLimits struct {
	MaxBytes int64
	MaxAge   time.Duration
}

// Frontend is one plugin process: the command that starts it, its settings and what it may do.
type Frontend struct {
	Name    string
	Command string
	Args    []string
	Config  map[string]any
	Grant   []string
	SHA256  string // of the command's file in lower-case hex, "" for not pinned
}

// NATS is the section of the first-party NATS frontend.
type NATS struct {
	Enabled bool
	URL     string // "" for an embedded server
	Listen  string // of the embedded server

	StoreDir   string // of the embedded server; "" for one in DataDir
	Replicated string // true, false or auto: the embedded servers of all members form one cluster

	Subject string // what every subject begins with
	Stream  string // JetStream's
	Cluster string // in message ids

	MaxBytes int64 // of the stream
	Replicas int   // of the stream

	JetStream bool   // false: nothing is kept for who is not there
	Body      string // raw, json, cloudevents or cloudevents-binary
	Data      string // public or all

	Paths, Kinds []string // what is published; none: everything
	Snapshot     bool     // publish all nodes after a gap
	Elect        bool     // one server publishes
	KV           string   // bucket that mirrors KVPath; "" for none
	KVPath       string
	Service      string   // prefix of subjects for questions; "" for none
	Requests     bool     // among them get, list and set
	Writes       []string // patterns of what set may write

	Users     []string // of the embedded server, each name:password
	UsersFile string   // with more of them; "" for none

	Credentials, Secret    string // files; "" for none
	TLSCA, TLSCert, TLSKey string
}

// ZooKeeper is the section of the frontend for ZooKeeper clients.
type ZooKeeper struct {
	Words          []string // four-letter words that are answered; none: zookeeper.DefaultWords
	MaxConnections int      // 0 for no limit
	MaxPerAddress  int      // 0 for no limit

	MaxFrame         int  // bytes of a request
	CutOversized     bool // a longer one ends its connection
	HandshakeTimeout time.Duration
	WriteTimeout     time.Duration
	Require          []string // schemes, one of which clients must prove; none: nothing
}

// HTTP is the section of the HTTP API.
type HTTP struct {
	Hosts []string // names of this server in requests without TLS
}

// TLS says how listen.zookeeper_tls proves itself, and what it asks of clients; and how nodes do among each other.
type TLS struct {
	Certificate string // PEM files, read again when they change
	Key         string
	ClientCA    string // "" to ask for no certificate
	ClientAuth  string // none, want or need

	PeerCertificate, PeerKey, PeerCA string // all "" for peers that talk plainly
}

// Log says what is logged, and how.
type Log struct {
	Level  string        // debug, info, warn or error
	Format string        // text or json
	Audit  string        // file of the audit log; "" for none
	Slow   time.Duration // a write that takes longer is logged; 0: none is
}

// DefaultHTTP is the default of listen.http. Its digits are the letters G, R, O and V on the keys of a phone.
const DefaultHTTP = "127.0.0.1:4768"

// PlainHTTP is the address of listen.http. A server whose port for ZooKeeper clients without TLS is off opens the one for
// HTTP only if an address was chosen for it.
func (l *Listen) PlainHTTP() string {
	if l.HTTP == DefaultHTTP && l.ZooKeeper == "" {
		return ""
	}
	return l.HTTP
}

// LoginRequired reports whether no ZooKeeper client can read anything before it has logged in.
func (c *Config) LoginRequired() bool {
	open := c.Listen.ZooKeeper != "" || c.Listen.ZooKeeperTLS != "" && c.TLS.ClientAuth != "need"
	return len(c.ZooKeeper.Require) > 0 || !open
}
