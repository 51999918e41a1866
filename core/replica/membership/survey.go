package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// State is what a member answers about itself.
type State struct {
	cluster.Member
	LastIndex uint64 // of its log; 0: not known
	Behind    uint64 // entries that another member had before this one was asked, and that this one lacks
	Serves    string // address where it listens for clients; "": not known, as with the first release
	Err       error  // why it does not answer, or takes no part
}

// Survey asks every member for its state, and waits for each answer as long as within. A cluster that has not begun has the
// members of the configuration.
func (n *Node) Survey(ctx context.Context, within time.Duration) []State {
	members := n.Members()
	if len(members) == 0 {
		members = n.Config.Members
	}
	states := make([]State, len(members))
	n.askStates(ctx, within, states, func(i int) (cluster.Member, bool) { return members[i], true })
	newest := uint64(0)
	for _, s := range states {
		newest = max(newest, s.LastIndex)
	}
	// The members did not answer at the same moment. A member that has less than another one is asked again: by
	// then it has the rest, unless it is behind.
	n.askStates(ctx, within, states, func(i int) (cluster.Member, bool) {
		return members[i], states[i].Err == nil && states[i].LastIndex < newest
	})
	for i := range states {
		if s := &states[i]; s.Err == nil && s.LastIndex < newest {
			s.Behind = newest - s.LastIndex
		}
	}
	return states
}

// askStates asks those members at once that which names, and puts their answers into states.
func (n *Node) askStates(ctx context.Context, within time.Duration, states []State, which func(i int) (cluster.Member, bool)) {
	var asked sync.WaitGroup
	defer asked.Wait()
	for i := range states {
		if m, ask := which(i); ask {
			asked.Go(func() { states[i] = n.stateOf(ctx, m, within) })
		}
	}
}

func (n *Node) stateOf(ctx context.Context, m cluster.Member, within time.Duration) State {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	s := State{Member: m}
	reply, err := n.askMember(ctx, m, peer.RequestState)
	if err == nil && reply.Kind != peer.Done { // perhaps of the first release, which knows only the other question
		reply, err = n.askMember(ctx, m, peer.RequestProgress)
	}
	if err == nil {
		err = errOfMember(reply)
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // without the address
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("no answer within %v", within)
	}
	if err != nil {
		s.Err = err
		return s
	}
	s.LastIndex, s.Serves = reply.Value, reply.Text
	if reason, halted := strings.CutPrefix(reply.Text, haltedMark); halted {
		s.Serves, s.Err = "", errors.New(reason)
	}
	return s
}

// askMember asks a member about itself, which may be this node.
func (n *Node) askMember(ctx context.Context, m cluster.Member, kind peer.RequestKind) (peer.Reply, error) {
	request := peer.Request{Kind: kind, Cluster: n.likelyCluster(), Member: cluster.Member{ID: m.ID}}
	if m.ID == n.Self.ID {
		return n.Answer(ctx, request), nil
	}
	return n.Port.AskMember(ctx, m, request, peer.QuickReply)
}

// haltedMark begins the text of a reply to peer.RequestState when the text says why the node applies nothing. No address
// begins with it.
const haltedMark = "!"

// answerState tells how long the log of this node is, and where it listens for clients.
func (n *Node) answerState(id string) peer.Reply {
	reply := n.answerProgress(id)
	if reply.Kind != peer.Done {
		return reply
	}
	reply.Text = n.Serves
	if err := n.Halted(); err != nil {
		reply.Text = haltedMark + err.Error()
	}
	return reply
}
