package membership

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/texts"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// local has the configuration, the log and the member list of this node, and asks nobody. Every part of a Node has it, and
// any goroutine may call it.
type local struct {
	*Config
	log  *slog.Logger    // for messages
	raft *raft.Raft      // set by Node.Start, before any goroutine runs
	ctx  context.Context // ends with Node.Stop

	lastWanted atomic.Pointer[cluster.Wanted] // the last answer of the API server, see pod.go

	followed atomic.Uint64             // the cluster whose callers this node asks, see called.go; 0: none
	newSince atomic.Pointer[time.Time] // when this node founded a cluster of one, or was last called in it; nil after a restart
}

// members implements Node.Members.
func (l *local) members() []cluster.Member {
	return cluster.Members(l.raft.GetConfiguration().Configuration())
}

func (l *local) find(id string) (m cluster.Member, isMember bool) {
	members := l.members()
	if i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id }); i >= 0 {
		return members[i], true
	}
	return m, false
}

// otherNodes lists the nodes that may know the leader.
func (l *local) otherNodes() []cluster.Member {
	nodes := l.joinTargets()
	members := l.Members
	if l.raft != nil && (l.Port.RaftAllowed() || l.awaitsFounding()) { // otherwise the log is empty
		members = l.members()
	}
	for _, m := range slices.Concat(members, l.pods()) {
		m.Observer = false // so that a pod equals its entry in the member list
		if m.ID != l.Self.ID && !slices.Contains(nodes, m) {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// joinTargets lists the nodes of Config.Join, whose ids are not known. A caller that this node follows comes first.
func (l *local) joinTargets() []cluster.Member {
	nodes := l.followedCaller()
	for _, addr := range l.Join {
		nodes = append(nodes, cluster.Member{Addr: addr})
	}
	return nodes
}

// redirect names the leader, if this node knows one.
func (l *local) redirect() peer.Reply {
	if addr, id := l.raft.LeaderWithID(); id != "" && string(id) != l.Self.ID {
		return peer.Reply{Kind: peer.NotLeader, Text: string(addr)}
	}
	return peer.Reply{Kind: peer.NotLeader}
}

// leaderAt is the leader that a redirect names by its address. It has no id unless this node knows the same leader. That
// does no harm: any other node only redirects the request again.
func (l *local) leaderAt(addr string) cluster.Member {
	if known, id := l.raft.LeaderWithID(); string(known) == addr {
		return cluster.Member{ID: string(id), Addr: addr}
	}
	return cluster.Member{Addr: addr}
}

// refuseOtherNode refuses a request that is meant for a node with another id; "" means any node.
func (l *local) refuseOtherNode(id string) (reply peer.Reply, refused bool) {
	if id == "" || id == l.Self.ID {
		return reply, false
	}
	return refusef("this node is %s, and not %s", l.Self.ID, id), true
}

// answerAboutSelf answers a request for the state of this node.
func (l *local) answerAboutSelf(r peer.Request) peer.Reply {
	if refusal, refused := l.refuseOtherNode(r.Member.ID); refused {
		return refusal
	}
	reply := peer.Reply{Kind: peer.Done}
	switch r.Kind {
	case peer.RequestProgress:
		return l.answerProgress()
	case peer.RequestState:
		return l.answerState()
	case peer.RequestLevel:
		reply.Value = l.Level
	case peer.RequestHasData:
		if l.hasData() {
			reply.Value = 1
		}
	}
	return reply
}

// answerProgress tells how long the log of this node is.
func (l *local) answerProgress() peer.Reply {
	if err := l.Store.Err(); err != nil {
		return refusef("its disk has failed: %v", err)
	}
	if l.DiskHangs != nil && l.DiskHangs() || l.awaitsFounding() {
		return peer.Reply{Kind: peer.Done} // like a member without any entry, it runs and counts for no majority
	}
	return peer.Reply{Kind: peer.Done, Value: l.raft.LastIndex()}
}

// hasData reports whether this node has more than the first configuration, or may have voted.
func (l *local) hasData() bool {
	return l.raft.LastIndex() > firstIndex || l.raft.CurrentTerm() > firstTerm
}

// awaitsFounding reports whether this node has the log of a backup, and no cluster yet; see restored.go.
func (l *local) awaitsFounding() bool {
	return l.raft.LastIndex() > firstIndex && !l.Port.RaftAllowed()
}

// haltedMark begins the text of a reply to peer.RequestState when the text says why the node applies nothing. No address
// begins with it.
const haltedMark = "!"

// answerState tells how long the log of this node is, and where it listens for clients.
func (l *local) answerState() peer.Reply {
	reply := l.answerProgress()
	if reply.Kind != peer.Done {
		return reply
	}
	reply.Text = l.Serves
	if l.awaitsFounding() {
		reply.Text = haltedMark + "it was restored from a backup, and has no cluster yet: see /readyz there"
	} else if err := l.Halted(); err != nil {
		reply.Text = texts.Shorten(haltedMark+err.Error(), cluster.MaxText)
	}
	return reply
}
