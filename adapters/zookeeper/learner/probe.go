package learner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// state is what a probe has found out about a server.
type state int

const (
	unknown  state = iota // it cannot be reached, so it may run
	running               // it accepts connections
	resigned              // it runs, and has just given up the lead
	stopped               // its machine refuses connections
)

// lookupTime limits the lookup of a name.
const lookupTime = time.Second

// network finds and reaches the voting servers. Tests replace it.
type network interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// systemNetwork is the network of this machine.
type systemNetwork struct{ *net.Dialer }

// LookupNetIP implements network.
func (systemNetwork) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

func (e *Ensemble) network() network {
	if e.fakeNetwork != nil {
		return e.fakeNetwork
	}
	return systemNetwork{&net.Dialer{Timeout: dialTime}}
}

// lookUp returns the sorted IP addresses of a host.
func (e *Ensemble) lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	ips, err := e.network().LookupNetIP(ctx, "ip", host)
	return union(ips, nil), err
}

// union returns the addresses of two lists, sorted, and each once.
func union(a, b []netip.Addr) []netip.Addr {
	all := slices.Concat(a, b)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// probe finds out whether a server runs. It asks at the addresses that its name has, and at those that it had: a name that
// does not resolve proves nothing. The error says why the state is unknown.
func (e *Ensemble) probe(ctx context.Context, v voter, lookupLimit time.Duration) (state, error) {
	lookup, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	ips, unresolved := e.lookUp(lookup, v.host)
	found, err := e.knock(ctx, union(ips, v.ips), v.electionPort)
	if found == unknown {
		return unknown, fmt.Errorf("%s cannot be reached: %w", v.electionAddress(), cmp.Or(err, unresolved, errors.New("it has no address")))
	}
	return found, nil
}

// knock connects to a port at all addresses of a server. The server has stopped if they all refuse, except those in a
// network that this machine does not have.
func (e *Ensemble) knock(ctx context.Context, ips []netip.Addr, port string) (state, error) {
	answers := make([]error, len(ips))
	var asking sync.WaitGroup
	for i, ip := range ips {
		asking.Go(func() {
			var socket net.Conn
			if socket, answers[i] = e.network().DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port)); answers[i] == nil {
				socket.Close()
			}
		})
	}
	asking.Wait()
	if slices.Contains(answers, nil) {
		return running, nil
	}
	refusing := make(map[bool]bool) // by whether the addresses are IPv4
	for i, err := range answers {
		if errors.Is(err, syscall.ECONNREFUSED) {
			refusing[ips[i].Is4()] = true
		}
	}
	for i, err := range answers {
		noNetwork := errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
		if !errors.Is(err, syscall.ECONNREFUSED) && (!noNetwork || !refusing[!ips[i].Is4()]) {
			return unknown, err
		}
	}
	if len(ips) == 0 {
		return unknown, nil
	}
	return stopped, nil
}

// probeAll probes all servers at once.
func (e *Ensemble) probeAll(ctx context.Context, q Quorum) (states []state, doubts []error) {
	states, doubts = make([]state, len(q.voters)), make([]error, len(q.voters))
	var asking sync.WaitGroup
	for i, v := range q.voters {
		asking.Go(func() { states[i], doubts[i] = e.probe(ctx, v, lookupTime) })
	}
	asking.Wait()
	return states, doubts
}

// mayCommit reports whether the ensemble may commit transactions while its servers are in these states.
func (q Quorum) mayCommit(states []state) bool {
	return q.canElect(func(i int) bool { return states[i] != stopped }) ||
		q.oneMayElect() && slices.ContainsFunc(states, func(s state) bool { return s == running || s == unknown })
}

// Running counts the voting servers that run, given their election addresses. The error says why that is not known of one of
// them, which counts as running. CheckStopped also knows which of them can elect a leader.
func (e *Ensemble) Running(ctx context.Context, voters []string) (count int, err error) {
	var q Quorum
	for _, address := range voters {
		host, port, _ := net.SplitHostPort(address) // a bad address cannot be reached
		q.voters = append(q.voters, voter{host: host, electionPort: port})
	}
	states, doubts := e.probeAll(ctx, q)
	return len(slices.DeleteFunc(states, func(s state) bool { return s == stopped })), cmp.Or(doubts...)
}
