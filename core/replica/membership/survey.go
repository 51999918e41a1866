package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	Serves    string // address where it listens for clients; "": not known
	Err       error  // why it does not answer, or takes no part

	took time.Duration // until its answer
}

// Survey asks every member for its state, and waits for each answer as long as within. A cluster that has not begun has the
// members of the configuration, or the pods.
func (n *Node) Survey(ctx context.Context, within time.Duration) []State {
	return n.ask.survey(ctx, within)
}

func (a *asker) survey(ctx context.Context, within time.Duration) []State {
	members := a.members()
	if len(members) == 0 {
		members = slices.Concat(a.Members, a.pods())
	}
	states := make([]State, len(members))
	a.askStates(ctx, within, states, func(i int) (cluster.Member, bool) { return members[i], true })
	newest := uint64(0)
	for _, s := range states {
		newest = max(newest, s.LastIndex)
	}
	// The members did not answer at the same moment. A member that has less than another one is asked again: by
	// then it has the rest, unless it is behind.
	a.askStates(ctx, within, states, func(i int) (cluster.Member, bool) {
		return members[i], states[i].Err == nil && states[i].LastIndex < newest
	})
	self, _ := a.find(a.Self.ID)
	begun := newest > firstIndex || a.wanted().Cluster != 0
	for i := range states {
		switch s := &states[i]; {
		case s.Err != nil:
			s.Err = withLocalAddress(s.Err, s.Member, self)
		case s.LastIndex == 0 && begun && !s.Observer:
			s.Err = errNoData
		case s.LastIndex < newest:
			s.Behind = newest - s.LastIndex
		}
	}
	return states
}

// askStates asks those members at once that which names, and puts their answers into states.
func (a *asker) askStates(ctx context.Context, within time.Duration, states []State, which func(i int) (cluster.Member, bool)) {
	var asked sync.WaitGroup
	defer asked.Wait()
	for i := range states {
		if m, ask := which(i); ask {
			asked.Go(func() { states[i] = a.stateOf(ctx, m, within) })
		}
	}
}

func (a *asker) stateOf(ctx context.Context, m cluster.Member, within time.Duration) State {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	asked := time.Now()
	reply, err := a.askMember(ctx, m, peer.RequestState)
	s := State{Member: m, took: time.Since(asked)}
	if err == nil {
		err = errOfMember(reply)
	}
	err = withNextStep(err)
	if errno, ok := errors.AsType[syscall.Errno](err); ok && errno != syscall.ECONNRESET && errno != syscall.EPIPE {
		err = errno // without the address. The other two come with a hint about TLS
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
func (a *asker) askMember(ctx context.Context, m cluster.Member, kind peer.RequestKind) (peer.Reply, error) {
	request := peer.Request{Kind: kind, Cluster: a.likelyCluster(), Member: cluster.Member{ID: m.ID}}
	if m.ID == a.Self.ID {
		return a.answer(ctx, request), nil
	}
	return a.Port.AskMember(ctx, m, request, peer.QuickReply)
}
