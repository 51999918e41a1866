package learner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// CheckStopped returns an error if the ensemble accepts writes, or could do so again without an operator. The operator has
// given the quorum ports in servers, and confirms that the servers on the hosts in confirmed have stopped. That counts only
// for those that cannot be reached.
func (e *Ensemble) CheckStopped(ctx context.Context, servers []string, q Quorum, confirmed []string) error {
	for _, host := range confirmed {
		if !slices.ContainsFunc(servers, func(s string) bool { return hostOf(s) == host }) &&
			!slices.ContainsFunc(q.voters, func(v voter) bool { return v.host == host }) {
			return fmt.Errorf("--stopped: the ensemble has no server on the host %.100q", host)
		}
	}
	var states []state
	var doubts []error
	var probing sync.WaitGroup
	probing.Go(func() { states, doubts = e.probeAll(ctx, q) })
	servers = q.extend(servers)
	leader, mayLead := e.askAll(ctx, servers)
	probing.Wait()
	if leader != "" {
		return fmt.Errorf("%s leads the ensemble, which still accepts writes: stop all its servers, this one last", leader)
	}

	silent := silentHosts{confirmed: confirmed}
	var runs []string
	for i, v := range q.voters {
		if states[i] == running {
			runs = append(runs, v.electionAddress())
		} else if states[i] == unknown && !silent.add(v.host, doubts[i]) {
			states[i] = stopped
		}
	}
	switch {
	case q.mayCommit(assumeStopped(states)):
		return fmt.Errorf("%d of %d voting servers of the ensemble run, and may elect a leader that accepts writes: stop %s first",
			len(runs), len(q.voters), strings.Join(runs, ", "))
	case q.mayCommit(states):
		return silent.refusal()
	case q.direct:
		return nil // no server leads without the voting servers
	}
	silent = silentHosts{confirmed: confirmed}
	for i, doubt := range mayLead {
		if doubt != nil {
			silent.add(hostOf(servers[i]), doubt)
		}
	}
	return silent.refusal()
}

// assumeStopped returns the states with stopped in place of unknown.
func assumeStopped(states []state) []state {
	states = slices.Clone(states)
	for i := range states {
		if states[i] == unknown {
			states[i] = stopped
		}
	}
	return states
}

// silentHosts collects the hosts that cannot be reached, and whose stop the operator has not confirmed.
type silentHosts struct {
	confirmed, hosts []string
	why              error // the first one cannot be reached
}

// add adds a host unless it is confirmed, and reports whether it is in the list.
func (s *silentHosts) add(host string, why error) bool {
	if slices.Contains(s.confirmed, host) {
		return false
	}
	if s.why == nil {
		s.why = why
	}
	if !slices.Contains(s.hosts, host) {
		s.hosts = append(s.hosts, host)
	}
	return true
}

// refusal returns an error that names the hosts, or nil if there are none.
func (s *silentHosts) refusal() error {
	if len(s.hosts) == 0 {
		return nil
	}
	return fmt.Errorf("the ensemble may still accept writes: %w; if you have stopped its servers, the leader last, add --stopped %s",
		s.why, strings.Join(slices.Concat(s.confirmed, s.hosts), ","))
}
