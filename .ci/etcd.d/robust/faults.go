package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

// A fault lasts at least for a time between these. The longer one outlasts an election, and the streams that need a leader.
const shortestFault, longestFault = time.Second, 5 * time.Second

// fault is something that happens to some members.
type fault struct {
	name    string
	victims func(leader, follower *member, all []*member) []*member
	begin   func(c *cluster, victims []*member) (end func() error, err error)
}

func theLeader(leader, _ *member, _ []*member) []*member   { return []*member{leader} }
func aFollower(_, follower *member, _ []*member) []*member { return []*member{follower} }
func both(leader, follower *member, _ []*member) []*member { return []*member{leader, follower} }
func everyMember(_, _ *member, all []*member) []*member    { return all }

var faults = []fault{
	{"kill-leader", theLeader, killServers},
	{"kill-follower", aFollower, killServers},
	{"kill-all", everyMember, killServers},
	{"restart-frontends", everyMember, restartFrontends},
	{"pause-leader", theLeader, pauseServer},
	{"pause-follower", aFollower, pauseServer},
	{"isolate-leader", theLeader, isolate},
	{"isolate-follower", aFollower, isolate},
	{"deafen-leader", theLeader, deafen},
	{"flap-follower", aFollower, flap},
	{"cut-link", both, cutLink},
}

func faultNames() (names []string) {
	for _, f := range faults {
		names = append(names, f.name)
	}
	return names
}

// chooseFaults returns the faults of a list of names, in a random order.
func chooseFaults(list string, random *rand.Rand) (chosen []fault, err error) {
	if list == "all" {
		list = strings.Join(faultNames(), ",")
	}
	for _, name := range split(list) {
		i := slices.Index(faultNames(), name)
		if i < 0 {
			return nil, fmt.Errorf("-faults: %q is none of %s", name, strings.Join(faultNames(), ", "))
		}
		chosen = append(chosen, faults[i])
	}
	random.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	return chosen, nil
}

// outage is a fault that has happened. Its times count from the start of the traffic.
type outage struct {
	name       string
	begin, end time.Duration
}

// run makes the fault, and prints that. If it spares a member, it lasts until the clients have made some revisions, and a
// write at that member has succeeded. Afterwards a write must succeed at every member, and one of the ZooKeeper client.
func (f fault) run(ctx context.Context, c *cluster, l *load, revisions int64, random *rand.Rand) (outage, error) {
	made := outage{name: f.name}
	leader, err := c.leader(ctx)
	if err != nil {
		return made, err
	}
	follower := c.members[(slices.Index(c.members, leader)+1+random.IntN(len(c.members)-1))%len(c.members)]
	victims := f.victims(leader, follower, c.members)
	length := shortestFault + time.Duration(random.Int64N(int64(longestFault-shortestFault)))
	end, err := f.begin(c, victims)
	if err != nil {
		return made, err
	}
	made.begin = l.elapsed()
	first := l.witness.complete()
	pause(ctx, length)
	if spared := slices.IndexFunc(c.members, func(m *member) bool { return !slices.Contains(victims, m) }); spared >= 0 {
		if _, err = l.writeAt(ctx, c.members[spared]); err == nil {
			err = l.witness.await(ctx, first+revisions)
		}
	}
	made.end = l.elapsed()
	fmt.Printf("%5.1f s: %s %v for %.1f s, revisions %d to %d\n",
		made.begin.Seconds(), f.name, victims, (made.end - made.begin).Seconds(), first, l.witness.complete())
	if err := errors.Join(err, end()); err != nil {
		return made, err
	}
	if err := c.recover(ctx); err != nil {
		return made, err
	}
	return made, l.awaitWrites(ctx)
}

func nothing() error { return nil }

func killServers(_ *cluster, victims []*member) (func() error, error) {
	for _, m := range victims {
		m.kill()
	}
	return nothing, nil
}

func restartFrontends(c *cluster, victims []*member) (func() error, error) {
	said, err := exec.Command(c.grove, "--server", victims[0].ZooKeeper, "--auth", superuser, "--timeout", patience.String(),
		"frontend", "restart", "etcd").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, said)
	}
	return nothing, nil
}

func pauseServer(_ *cluster, victims []*member) (func() error, error) {
	return victims[0].Resume, victims[0].Pause()
}

func isolate(c *cluster, victims []*member) (func() error, error) {
	return cutLinks(c, func(from, to *member) bool { return from == victims[0] || to == victims[0] })
}

// deafen lets a member send, but not receive. So the followers of a leader store writes that it cannot acknowledge.
func deafen(c *cluster, victims []*member) (func() error, error) {
	return cutLinks(c, func(_, to *member) bool { return to == victims[0] })
}

// flap lets a member lose its connections again and again, each time before it has the answers to its latest writes. It
// must then find out which of them were applied, while the clients still wait.
func flap(c *cluster, victims []*member) (func() error, error) {
	const deaf, well = 200 * time.Millisecond, 500 * time.Millisecond
	ctx, stop := context.WithCancel(context.Background())
	dropped := make(chan int)
	go func() { // the end of the fault ends it
		held := 0
		for more := true; more; more = pause(ctx, well) {
			release := c.hold(func(_, to *member) bool { return to == victims[0] })
			pause(ctx, deaf)
			c.Relay.Disconnect(victims[0].Index)
			pause(ctx, deaf/2) // so that it notices the reset before the answers arrive
			held += release()
		}
		dropped <- held
	}()
	return func() error {
		stop()
		return checkHeld(<-dropped)
	}, nil
}

func cutLink(c *cluster, victims []*member) (func() error, error) {
	return cutLinks(c, func(from, to *member) bool { return slices.Contains(victims, from) && slices.Contains(victims, to) })
}

func cutLinks(c *cluster, links cut) (func() error, error) {
	release := c.hold(links)
	return func() error { return checkHeld(release()) }, nil
}

// cut reports whether the bytes of one member do not reach another.
type cut func(from, to *member) bool

// hold lets the relay keep back the bytes of some links until release, which returns how often it has done so.
func (c *cluster) hold(links cut) (release func() int) {
	var held atomic.Int64
	c.Relay.Set(testcluster.LinkRules{Holds: func(route testcluster.Route, sender int) bool {
		receiver := route.Acceptor
		if sender == route.Acceptor {
			receiver = route.Opener
		}
		holds := links(c.members[sender], c.members[receiver])
		if holds {
			held.Add(1)
		}
		return holds
	}})
	return func() int {
		c.Relay.Set(testcluster.LinkRules{})
		return int(held.Load())
	}
}

func checkHeld(held int) error {
	if held == 0 {
		return errors.New("the cut has kept nothing back")
	}
	return nil
}
