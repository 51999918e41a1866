package sdk

import (
	"slices"
	"strings"
)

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
	Floor    int64 // the feed has all changes after this zxid
	Last     int64 // of the newest transaction in the feed, or the floor
	InMemory int64 // the feed has the transactions after this zxid in memory, and earlier ones on disk
	Serving  bool
	Why      string
	Warnings []string // what somebody should see to though the node serves, such as little space on the disk
	Members  []Member // of the cluster, by id
	Learners []string // ids of the members that follow this node, in order, while it leads

	Frontend string // the name of the asking frontend in the configuration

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

// OnlyDeletes ends each warning of a [Status] that says why the node refuses writes that add data.
const OnlyDeletes = "the cluster accepts only deletes until there is more"

// Paused ends the reason of a [Status] whose node has stopped serving because it lacks disk space or memory. The other
// members do not need it, so its frontends should stop using both.
const Paused = "this server pauses until there is more"

// Shortage returns why the node refuses writes that add data, such as little disk space or memory; "" if it accepts them.
// Such a write fails with CodeSystemError, and a frontend whose protocol has room for a reason gives this one.
func (s Status) Shortage() string {
	var reasons []string
	for _, warning := range s.Warnings {
		if strings.HasSuffix(warning, OnlyDeletes) {
			reasons = append(reasons, warning)
		}
	}
	return strings.Join(reasons, "; ")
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

// silences are the texts of failed questions that a network partition also causes.
var silences = []string{"no answer within", "timed out", "i/o timeout", "no route to host", "network is unreachable", "does not resolve"}

// IsUnreachable reports whether the Problem of a [MemberState] says only that the member did not answer. That member may
// still serve clients, behind a network partition.
func IsUnreachable(problem string) bool {
	return slices.ContainsFunc(silences, func(text string) bool { return strings.Contains(problem, text) })
}

// FeatureLevels says what a cluster writes, and what its members could read.
type FeatureLevels struct {
	Cluster int            // the cluster writes only what belongs to this level
	Members map[string]int // by id: the newest level that the member supports; 0 if it did not answer
}
