package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// The pauses after which a read asks more members, or asks again.
const (
	firstPause   = 2 * time.Millisecond
	longestPause = 100 * time.Millisecond
)

// quorum proves that this node still leads in a term. One goroutine at a time may use it.
//
// Raft's VerifyLeader cannot do that. It also counts the reply to a message that left before the call, and the follower may
// have voted for another leader since.
type quorum struct {
	ctx     context.Context // ends with the leadership, and ends the goroutines
	running *sync.WaitGroup // counts them: one for each voter that was asked
	raft    *raftNode
	port    *peer.Port
	term    uint64

	round   uint64
	asking  map[raft.Server]chan uint64 // to the goroutine of a voter: the newest round. Of capacity one
	answers chan confirmation
	fastest []string // the majority of the last round
}

// confirmation says that a voter was in the term after a round began.
type confirmation struct {
	voter string
	round uint64
}

// confirm returns nil when a majority has been in the term after the call began. It first asks only the majority of the last
// round.
func (q *quorum) confirm() error {
	q.round++
	inTerm, servers, pause := []string{q.raft.id}, q.raft.servers(), firstPause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	q.ask(servers, func(id string) bool { return q.fastest == nil || slices.Contains(q.fastest, id) })
	for !areMajority(servers, inTerm...) {
		select {
		case c := <-q.answers:
			if c.round == q.round {
				inTerm = append(inTerm, c.voter)
			}
		case <-timer.C:
			servers, pause = q.raft.servers(), min(2*pause, longestPause)
			q.ask(servers, func(id string) bool { return !slices.Contains(inTerm, id) })
			timer.Reset(pause)
		case <-q.ctx.Done():
			return ErrNoLeader
		}
	}
	if q.fastest = inTerm; q.raft.CurrentTerm() != q.term {
		return ErrNoLeader
	}
	return nil
}

// ask passes the round to the goroutines of some of the other voters.
func (q *quorum) ask(servers []raft.Server, chosen func(id string) bool) {
	for _, s := range servers {
		if id := string(s.ID); s.Suffrage != raft.Voter || id == q.raft.id || !chosen(id) {
			continue
		}
		rounds := q.asking[s]
		if rounds == nil {
			rounds = make(chan uint64, 1)
			q.asking[s] = rounds
			q.running.Go(func() { q.askVoter(cluster.Member{ID: string(s.ID), Addr: string(s.Address)}, rounds) })
		}
		select {
		case <-rounds:
		default:
		}
		rounds <- q.round
	}
}

// askVoter asks one voter for each round, until ctx ends.
func (q *quorum) askVoter(voter cluster.Member, rounds <-chan uint64) {
	stream := q.port.Questions(q.ctx, voter, q.term)
	for answered := uint64(0); ; {
		var round uint64
		select {
		case round = <-rounds:
		case <-q.ctx.Done():
			return
		}
		if round == answered {
			continue
		}
		if stream.InTerm() != nil {
			sleep.For(q.ctx, longestPause)
			continue
		}
		answered = round
		select {
		case q.answers <- confirmation{voter.ID, round}:
		case <-q.ctx.Done():
		}
	}
}
