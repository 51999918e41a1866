package learner

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// pulse is what the times tell at which the packets of a leader came.
type pulse struct {
	heard time.Time     // of the last packet
	busy  time.Time     // when the last packet was handled that was no ping
	gap   time.Duration // the longest one between two packets
}

func (p *pulse) beat(now time.Time) {
	if !p.heard.IsZero() {
		p.gap = max(p.gap, now.Sub(p.heard))
	}
	p.heard = now
}

// pace is how fast an ensemble does things.
type pace struct {
	// settled is how long a leader has sent no transaction when nothing is on its way any more. A leader that ends forgets what
	// it has not sent yet.
	settled time.Duration
	// lively is how long a leader may send nothing, unless its pings are known to come less often. The others replace a silent
	// leader after several ticks.
	lively time.Duration
	// election is the least that an ensemble takes to elect another leader: each server waits for so long for other votes.
	election time.Duration
}

var usual = pace{settled: 10 * time.Millisecond, lively: 2 * time.Second, election: 200 * time.Millisecond}

// probeEvery is the pause between two looks at the servers during an election.
const probeEvery = 60 * time.Millisecond

// calm reports whether a leader that has closed its connection at a time had been in touch until then, and had sent all that
// the ensemble had committed.
func (p *pulse) calm(end time.Time, at *pace) bool {
	return end.Sub(p.busy) >= at.settled && end.Sub(p.heard) <= max(at.lively, p.gap*3/2)
}

func (e *Ensemble) speed() *pace {
	if e.pace != nil {
		return e.pace
	}
	return &usual
}

// reportEnd tells the Events if the ensemble has stopped after its leader closed the connection, and has committed nothing
// that this observer lacks. Another leader may have committed more if enough voting servers have run for long enough since
// to elect one.
func (e *Ensemble) reportEnd(ctx context.Context, s *session, why error, to Events) error {
	end := time.Now()
	closed := errors.Is(why, io.EOF) || errors.Is(why, syscall.ECONNRESET) || errors.Is(why, syscall.EPIPE)
	q, learnt := s.roll.current()
	if !closed || !s.ready || learnt == 0 || !s.pulse.calm(end, e.speed()) {
		return nil
	}
	states := e.watchElection(ctx, q, s.roll.remote, end.Add(e.speed().election))
	if err := s.roll.report(to); err != nil || ctx.Err() != nil {
		return err
	}
	if !q.mayCommit(states) {
		return to.Stopped()
	}
	conditional, ok := to.(QuorumEvents)
	if !ok || q.mayCommit(assumeStopped(states)) {
		return nil
	}
	var silent silentHosts
	for i, v := range q.voters {
		if states[i] == unknown {
			silent.add(v.host, nil)
		}
	}
	return conditional.StoppedIf(silent.hosts)
}

// watchElection probes the servers until too few are left to elect a leader, or until the deadline, and returns their
// last known states. A server that does not answer does not delay the probes of the others.
func (e *Ensemble) watchElection(ctx context.Context, q Quorum, leader netip.AddrPort, deadline time.Time) []state {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var mu sync.Mutex // guards states
	states := make([]state, len(q.voters))
	var probing sync.WaitGroup
	for i, v := range q.voters {
		probing.Go(func() {
			for found := unknown; found != stopped && ctx.Err() == nil; {
				found, _ = e.probe(ctx, v, e.speed().election/4)
				if found == running && q.oneMayElect() && v.listensAt(leader) && e.closedQuorumPort(ctx, v) {
					found = resigned // with an oracle on its side it would still lead
				}
				mu.Lock()
				if found != unknown && ctx.Err() == nil {
					states[i] = found
				}
				if !q.mayCommit(states) {
					cancel()
				}
				mu.Unlock()
				select {
				case <-time.After(probeEvery):
				case <-ctx.Done():
				}
			}
		})
	}
	probing.Wait()
	return states
}

// closedQuorumPort reports whether a server refuses connections to its quorum port, so that it does not lead.
func (e *Ensemble) closedQuorumPort(ctx context.Context, v voter) bool {
	found, _ := e.knock(ctx, v.ips, v.quorumPort)
	return found == stopped
}
