package learner

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// QuorumEvents is an Events that stores what the observer knows of the voting servers. Observe calls Quorum in place of
// Voters.
type QuorumEvents interface {
	Events
	// Known returns what Quorum got last, also on an earlier connection.
	Known() Quorum
	// Quorum reports the voting servers, whenever they or their IP addresses change.
	Quorum(Quorum) error
	// StoppedIf says the same as Stopped, on a condition that only the operator can confirm: the servers on these hosts,
	// which did not answer, had stopped when the leader closed the connection.
	StoppedIf(hosts []string) error
}

// resolveEvery is the pause between two lookups of the servers' names while the observer is connected.
const resolveEvery = 5 * time.Second

// roll keeps track of the voting servers during one connection. It remembers their IP addresses, because the name of a
// stopped container or pod no longer resolves.
type roll struct {
	ensemble *Ensemble
	leader   string         // the host at which the observer has reached the leader
	remote   netip.AddrPort // the leader's end of the connection
	told     string         // what the Events got last; only the goroutine that reads the connection uses it

	mu     sync.Mutex // guards the fields below
	quorum Quorum
	learnt int // how many configurations the leader has sent
}

func (r *roll) current() (q Quorum, learnt int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.quorum, r.learnt
}

// learn takes over the voting servers of a configuration.
func (r *roll) learn(ctx context.Context, configuration []byte) {
	old, _ := r.current()
	q := Quorum{voters: votersIn(string(configuration)), direct: old.direct}
	if len(q.voters) == 0 {
		return
	}
	for i := range q.voters {
		v := &q.voters[i]
		if r.meansLeadersMachine(v.host) {
			v.host = r.leader
		}
		if at := slices.IndexFunc(old.voters, func(o voter) bool { return o.host == v.host }); at >= 0 {
			v.ips = old.voters[at].ips
		}
	}
	q = r.ensemble.resolve(ctx, q)
	q.direct = q.direct || slices.ContainsFunc(q.voters, func(v voter) bool { return v.listensAt(r.remote) })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.quorum = q
	r.learnt++
}

// meansLeadersMachine reports whether a host of the leader's configuration means the leader's own machine, and would
// lead this observer to another one.
func (r *roll) meansLeadersMachine(host string) bool {
	ip, _ := netip.ParseAddr(host) // a name gives the zero value
	return ip.IsUnspecified() || (ip.IsLoopback() || host == "localhost") && !r.remote.Addr().IsLoopback()
}

// refresh looks up the servers' names again and again, until ctx ends.
func (r *roll) refresh(ctx context.Context) {
	tick := time.NewTicker(resolveEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		q, learnt := r.current()
		q = r.ensemble.resolve(ctx, q)
		r.mu.Lock()
		if r.learnt == learnt {
			r.quorum = q
		}
		r.mu.Unlock()
	}
}

// report passes on the voting servers if they have changed.
func (r *roll) report(to Events) error {
	q, learnt := r.current()
	text := q.String()
	if learnt == 0 || text == r.told {
		return nil
	}
	r.told = text
	if to, ok := to.(QuorumEvents); ok {
		return to.Quorum(q)
	}
	return to.Voters(q.electionAddresses())
}

// resolve returns the quorum with the present IP addresses of its servers. A server keeps its earlier addresses if its name
// does not resolve, or if it still answers at them.
func (e *Ensemble) resolve(ctx context.Context, q Quorum) Quorum {
	q.voters = slices.Clone(q.voters)
	var asking sync.WaitGroup
	for i := range q.voters {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, lookupTime)
			defer cancel()
			v := &q.voters[i]
			ips, err := e.lookUp(ctx, v.host)
			if err != nil || slices.Equal(ips, v.ips) {
				return
			}
			if state, _ := e.knock(ctx, v.ips, v.electionPort); state == running {
				ips = union(ips, v.ips)
			}
			v.ips = ips
		})
	}
	asking.Wait()
	return q
}
