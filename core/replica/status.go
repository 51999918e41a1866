package replica

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Status is the state of a log at one moment. The indexes are raft's: the machine may have applied later entries early.
type Status struct {
	ID           string
	Cluster      string // the same on all nodes of a cluster, and on no node of another
	Role         string // "leader", "follower", "candidate", "shutdown"
	Leader       string // id; "" when none is known
	Term         uint64
	LastIndex    uint64 // on this node's disk
	CommitIndex  uint64 // as far as this node knows
	AppliedIndex uint64 // passed to the machine
	Members      []cluster.Member
	Followers    []string // on the leader: the members that have a stream to it, sorted
	MembersIndex uint64   // index of the member list that the machine has got; 0: none yet
	FreeBytes    uint64   // on the disk of the log, measured some seconds ago
	LowSpace     bool     // that is less than Config.LowSpace, on this node
	DiskError    error    // a write has failed: this node takes no part until it is restarted; nil: none
	Halted       error    // why this node applies nothing and does not serve, see halt.go; nil: it does
	NoLeader     error    // why this node has no leader, such as membership.ErrRemoved; nil: it has one, or the reason is not known

	LeaderContact time.Time // when this node last heard from a leader, or was the leader
	LiveFollowers int       // on the leader: how many of Followers have accepted a recent heartbeat
}

// Written is how long this node took to write an entry to its disk; 0 if the entry is not among the last ones.
func (l *Log) Written(index uint64) time.Duration { return l.store.Written(index) }

// Status tells the state of the log.
func (l *Log) Status() Status {
	_, leader := l.raft.LeaderWithID()
	s := Status{
		ID: l.cfg.ID, Cluster: l.members.Cluster().String(), Role: strings.ToLower(l.raft.State().String()), Leader: string(leader),
		Term: l.raft.CurrentTerm(), LastIndex: l.raft.LastIndex(), CommitIndex: l.raft.CommitIndex(), AppliedIndex: l.raft.AppliedIndex(),
		Members: l.members.Members(), MembersIndex: l.fsm.membersIndex.Load(),
		FreeBytes: l.space.Free(), LowSpace: l.space.Low(), DiskError: l.store.Err(), Halted: l.fsm.halt.err(), NoLeader: l.members.NoLeaderReason(),
		LeaderContact: l.raft.LastContact(),
	}
	if s.NoLeader == nil && leader == "" {
		s.NoLeader = lacksEntries(l.store)
	}
	if p := l.leadership.proposer.Load(); p != nil {
		s.Followers = slices.DeleteFunc(p.followers(), func(id string) bool { return !l.raft.isOtherMember(id) })
	}
	for _, id := range s.Followers {
		if time.Since(l.transport.Contacts.Of(raft.ServerID(id)).Sent) < 2*l.cfg.HeartbeatTimeout {
			s.LiveFollowers++
		}
	}
	if s.Role == "leader" {
		s.LeaderContact = time.Now()
	}
	if s.Role == "leader" && l.watchdog.verdict().stops {
		s.Role, s.Leader = "follower", "" // raft steps down only when its disk answers
	}
	if s.DiskError != nil || l.retirement.isRetired() {
		s.Role, s.Leader = "shutdown", "" // raft may still report its last state
	}
	return s
}

// answerLogEnd answers peer.RequestLogEnd. A node that cannot help a leader to be elected reports an empty log.
func (l *Log) answerLogEnd(r peer.Request) peer.Reply {
	var end logEnd
	isVoter := func(s raft.Server) bool { return string(s.ID) == l.cfg.ID && s.Suffrage == raft.Voter }
	if r.Cluster == l.members.Cluster() && l.store.Err() == nil && slices.ContainsFunc(l.raft.servers(), isVoter) {
		_, writes := l.store.Writes() // a follower can have acknowledged an entry that the leader still writes
		end.term, end.index = l.store.End()
		end.leads = l.leadership.leads() && !writes
	}
	return peer.Reply{Kind: peer.Done, Value: end.index, Text: fmt.Sprintf(logEndFormat, end.term, end.leads)}
}
