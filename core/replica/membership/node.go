package membership

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// Config says who this node is, and how it comes into its cluster.
type Config struct {
	Self     cluster.Member   // id, and the address by which the other nodes reach it
	Members  []cluster.Member // the voters of a new cluster, the same list on every node; empty: a cluster of one
	Join     []string         // peer ports of members that add this node; Members is then empty or this node alone
	Observer bool             // with Join: without a vote
	GiveUp   <-chan struct{}  // with Join: when it is closed, Begin stops trying; nil: never
	Level    uint64           // feature level of this node, see Levels
	Serves   string           // address where this node listens for clients, for Survey; "": none

	// AnyPort says that the system has chosen the port of Self. A single node then keeps the address in its log.
	AnyPort bool

	LeaveTime time.Duration // how long a removed member still follows the leader, see leaving.go

	// OnJoin is called on the leader when a server has asked to join or to move, with the outcome. It may be nil.
	OnJoin func(cluster.Member, error)

	Port      *peer.Port
	Transport *peer.Transport
	Store     *disk.Store
	Logger    *raftlog.Logger

	RaftEnds       <-chan struct{}                      // closed when raft is told to shut down
	IsLeader       func() bool                          // this node leads and has applied everything committed before
	HasLeader      func() bool                          // this node leads, or follows a leader that it reaches
	MembersIndex   func() uint64                        // of the member list that the state machine knows
	OnChange       func()                               // called on the leader when a member has another role or address
	AnswerOther    func(r peer.Request) peer.Reply      // answers, on the leader, requests that are not about members
	AnswerQuestion func(context.Context, string) string // answers a question to the state machine
	DiskHangs      func() bool                          // a write to the disk does not end; nil: that is not known
	Halted         func() error                         // why this node applies nothing; nil: it does
}

// Node is this node as a member of its cluster. Its methods may be called by any goroutine.
type Node struct {
	Config
	log  *slog.Logger // for messages
	raft *raft.Raft   // set by Start

	change chan struct{} // of capacity one: held on the leader while a change runs

	proposal atomic.Uint64 // the id that this node proposes for a new cluster, see bootstrap.go; 0: none
	founding atomic.Uint64 // what keyFounding holds, see level.go

	directory directory
	unsettled []cluster.Member // addresses that the log may lack; set by CheckConfiguration, then owned by settleAddresses

	noLeader atomic.Pointer[error] // why this node has no leader, as far as it knows; see NoLeaderReason
	leaving  sync.Map              // by id, the *cluster.Member of those for which IsLeaving is true

	ctx     context.Context // ends with Stop
	stop    context.CancelFunc
	running sync.WaitGroup // becomeMember, watchMembership and settleAddresses
	notices sync.WaitGroup // notifyRemoved and replicateToLeaving, which may wait for a member that does not answer
}

// New makes a node that does nothing yet. First comes Begin, then raft is started, then Start is called.
func New(cfg Config) *Node {
	n := &Node{Config: cfg, log: cfg.Logger.Logger, change: make(chan struct{}, 1)}
	n.directory.members = n.Members
	n.ctx, n.stop = context.WithCancel(context.Background())
	return n
}

// Cluster returns the id of the cluster. A node that does not know it yet returns the hash of its member list.
func (n *Node) Cluster() cluster.ID { return n.Port.Cluster() }

// Start gives the node its raft and starts its goroutines: one brings the node into the cluster and to its vote, one asks,
// while there is no leader, whether this node is still a member, and one brings new addresses into the log.
func (n *Node) Start(r *raft.Raft) {
	n.raft = r
	n.Port.SetDirectory(&n.directory)
	n.running.Go(n.becomeMember)
	n.running.Go(n.watchMembership)
	n.running.Go(n.settleAddresses)
}

// Stop ends the goroutines and waits for them, except for those that tell removed members of their removal.
func (n *Node) Stop() {
	n.stop()
	n.running.Wait()
}

// Wait returns when these have ended too. The port must be closed.
func (n *Node) Wait() { n.notices.Wait() }

// Members lists the members of the newest configuration in the log, committed or not.
func (n *Node) Members() []cluster.Member {
	return cluster.Members(n.raft.GetConfiguration().Configuration())
}

func (n *Node) find(id string) (m cluster.Member, isMember bool) {
	members := n.Members()
	if i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id }); i >= 0 {
		return members[i], true
	}
	return m, false
}

// NoLeaderReason says why this node has no leader; nil when it has one, or does not know.
func (n *Node) NoLeaderReason() error {
	if why := n.noLeader.Load(); why != nil && !n.HasLeader() {
		return *why
	}
	return nil
}
