package membership

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/timescale"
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

	Pods *cluster.StatefulSet // in place of Members and Join, see pod.go; may be nil
	Quit func(error)          // with Pods: ends the process, whose data belongs to another cluster than the recorded one

	VotersFile string // outside the data folder, see lastvoters.go; "": none

	// AnyPort says that the system has chosen the port of Self. A single node then keeps the address in its log.
	AnyPort bool

	LeaveTime time.Duration   // how long a removed member still follows the leader, see leaving.go
	Scale     timescale.Scale // lengthens the timeouts for the answers of other members

	// OnJoin is called on the leader when a server has asked to join or to move, with the outcome. It may be nil.
	OnJoin func(cluster.Member, error)

	Port      *peer.Port
	Transport *peer.Transport
	Store     *disk.Store
	Logger    *raftlog.Logger

	RaftEnds     <-chan struct{} // closed when raft is told to shut down
	IsLeader     func() bool     // this node leads and has applied everything committed before
	HasLeader    func() bool     // this node leads, or follows a leader that it reaches
	MembersIndex func() uint64   // of the member list that the state machine knows
	OnChange     func()          // called on the leader when a member has another role or address
	DiskHangs    func() bool     // a write to the disk does not end; nil: that is not known
	Halted       func() error    // why this node applies nothing; nil: it does
}

// Node is this node as a member of its cluster. Its methods may be called by any goroutine. It passes the work to its parts,
// which the comment of the package lists.
type Node struct {
	Config
	local     *local
	ask       *asker
	joiner    *joiner
	founder   *founder
	changer   *changer
	leavers   *leavers
	addresses *addressBook
	watch     *leaderWatch
	pod       *pod

	stop    context.CancelFunc
	running sync.WaitGroup // enter, watchMembership and settleAddresses
}

// New makes a node that does nothing yet. First comes Begin, then raft is started, then Start is called.
func New(cfg Config) *Node {
	n := &Node{Config: cfg}
	n.local = &local{Config: &n.Config, log: cfg.Logger.Logger}
	n.local.ctx, n.stop = context.WithCancel(context.Background())
	n.ask = &asker{local: n.local, answer: n.Answer}
	n.watch = &leaderWatch{local: n.local, ask: n.ask}
	n.joiner = &joiner{local: n.local, ask: n.ask, watch: n.watch, promote: n.Promote}
	n.ask.likelyCluster = n.joiner.likelyCluster
	n.founder = &founder{local: n.local, joiner: n.joiner, watch: n.watch, lock: make(chan struct{}, 1)}
	n.leavers = &leavers{local: n.local}
	n.changer = &changer{local: n.local, ask: n.ask, leavers: n.leavers, turn: make(chan struct{}, 1)}
	n.addresses = &addressBook{local: n.local, ask: n.ask, directory: directory{members: n.local.members}}
	n.pod = &pod{local: n.local, ask: n.ask, joiner: n.joiner, watch: n.watch, scaler: &scaler{local: n.local, ask: n.ask}}
	return n
}

// Cluster returns the id of the cluster. A node that does not know it yet returns the hash of its member list.
func (n *Node) Cluster() cluster.ID { return n.Port.Cluster() }

// Start gives the node its raft and starts its goroutines: one brings the node into the cluster and to its vote, one asks,
// while there is no leader, whether this node is still a member, and one brings new addresses into the log.
func (n *Node) Start(r *raft.Raft) {
	n.local.raft = r
	n.Port.SetDirectory(&n.addresses.directory)
	n.running.Go(n.enter)
	n.running.Go(n.watch.watchMembership)
	n.running.Go(n.addresses.settleAddresses)
}

// enter brings this node into its cluster, and to its vote.
func (n *Node) enter() {
	if !n.founder.awaitCluster() {
		return
	}
	if n.Pods != nil {
		n.pod.run()
	} else {
		n.joiner.becomeMember()
	}
}

// Stop ends the goroutines and waits for them, except for those that tell removed members of their removal.
func (n *Node) Stop() {
	n.stop()
	n.running.Wait()
}

// Wait returns when these have ended too. The port must be closed.
func (n *Node) Wait() { n.leavers.running.Wait() }

// Members lists the members of the newest configuration in the log, committed or not.
func (n *Node) Members() []cluster.Member { return n.local.members() }

// NoLeaderReason says why this node has no leader; nil when it has one, or does not know.
func (n *Node) NoLeaderReason() error {
	if why := n.watch.noLeader.Load(); why != nil && !n.HasLeader() {
		return *why
	}
	return nil
}

// Answer answers a request of this or another node.
func (n *Node) Answer(ctx context.Context, r peer.Request) peer.Reply {
	if r.Cluster != 0 && !n.Port.MayBelongTo(r.Cluster) {
		return refuseOtherCluster(r.Cluster, n.Cluster())
	}
	switch r.Kind {
	case peer.RequestProgress, peer.RequestHasData, peer.RequestLevel, peer.RequestState:
		return n.local.answerAboutSelf(r)
	case peer.RequestStanding:
		return n.joiner.answerStanding(r)
	case peer.RequestCharter:
		return n.founder.answer(r)
	case peer.RequestAddress:
		return peer.Reply{Kind: peer.Done, Text: n.Self.Addr}
	}
	if !n.IsLeader() {
		return n.local.redirect()
	}
	switch r.Kind {
	case peer.RequestJoin, peer.RequestAdd, peer.RequestPromote, peer.RequestRemove, peer.RequestRejoin, peer.RequestIsMember, peer.RequestMove:
		return n.changer.answerAsLeader(ctx, r)
	}
	return refusef("this release does not know the request")
}
