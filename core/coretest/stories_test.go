package coretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// stories are situations that the simulation reaches too seldom, or in which it cannot know how long a session or a lease
// must last. Each runs on three voters beside the checkers, and has their invariants.
var stories = []struct {
	name    string
	healthy bool // no node fails, and no link
	play    func(*story)
}{
	{"clients keep in touch and fall silent", true, (*story).fallSilent},
	{"clients return at the last moment", false, (*story).returnLate},
	{"clients move from and to a follower that is behind", false, (*story).moveBehind},
	{"the leader crashes", false, func(s *story) { s.elect(func(leader int) { s.Crash(leader); s.Start(leader) }) }},
	{"the leader stops", false, func(s *story) { s.elect(func(leader int) { s.Stop(leader); s.Start(leader) }) }},
	{"the leader is cut off", false, func(s *story) { s.elect(func(leader int) { s.separate(s.Cut, leader) }) }},
	{"a follower learns of commits first", false, (*story).commitAtFollower},
	{"the leader is deposed unawares", false, (*story).deposeUnawares},
	{"the majority pauses", false, func(s *story) { s.elect(s.pauseMajority) }},
	{"the leader is elected again", false, func(s *story) { s.elect(s.electAgain) }},
	{"all start from snapshots", false, func(s *story) { s.elect(s.restartAll) }},
	{"nobody notices a crash", false, unnoticed(func(s *story, leader int) { s.Crash(leader); s.Start(leader) })},
	{"nobody notices a partition", false, unnoticed(func(s *story, leader int) { s.separate(s.Cut, leader) })},
	{"nobody notices broken routes", false, unnoticed((*story).breakRoutes)},
	{"a follower sends its clients away", false, (*story).leaveInTime},
	{"clients leave a follower that is cut off", false, (*story).abandonRequests},
	{"the clocks jump", true, (*story).jumpClocks},
	{"a follower installs a snapshot", false, (*story).installSnapshot},
}

// story is a script that also says what some clients do. It runs on the virtual time of testing/synctest.
type story struct {
	*script
	*checkers
	ctx context.Context
}

// Sessions and leases end neither early nor late, and watches tell of every change.
func TestStories(t *testing.T) {
	for _, one := range stories {
		t.Run(one.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := Open(t, *first, 3, brief, judging)
				defer c.Close()
				c.latency.Store(int64(200 * time.Microsecond))
				must(t, c.Serve(t.Context()), Prepare(t.Context(), c, 0))
				k, stop := newCheckers(t, c, *first, func(err error) { t.Error(err) })
				defer stop()
				s := &story{&script{Cluster: c, t: t, rand: rand.New(rand.NewPCG(*first, 0)), voters: c.Running()}, k, t.Context()}
				healed := s.tell(one.play)
				must(t, k.lives.awaitEnd(t.Context(), c, 4*timeout), c.Quiet(t.Context()))
				if one.healthy {
					healed = time.Time{}
				}
				k.lives.checkPunctual(healed)
				committed, err := drain(t.Context(), c, 0)
				must(t, err, k.checkWatches(committed, one.healthy))
			})
		})
	}
}

// tell plays a story while the checkers run, and returns the time from which all nodes serve again.
func (s *story) tell(play func(*story)) (healed time.Time) {
	ctx, stop := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	defer s.Heal() // if the story has failed
	s.start(ctx, &running)
	play(s)
	s.Heal()
	must(s.t, s.Serve(s.ctx))
	return time.Now()
}

// arrive returns a visitor with a session at a node.
func (s *story) arrive(node int, timeout time.Duration) *visitor {
	v := s.visitor(timeout)
	s.resume(v, node)
	return v
}

// resume connects a visitor to a healthy node. It tries again while the node is behind the visitor.
func (s *story) resume(v *visitor, node int) {
	for try := 0; !v.connect(s.ctx, node); try++ {
		if time.Sleep(10 * time.Millisecond); try == 50 {
			s.t.Fatalf("%s opens no session", s.Name(node))
		}
	}
}

// lease returns a lessee with a lease that a visitor has got for it.
func (s *story) lease(v *visitor, ttl time.Duration) *lessee {
	l := &lessee{visitor: v, ttl: ttl}
	if l.grant(s.ctx); l.held == nil {
		s.t.Fatal("a healthy cluster grants no lease")
	}
	return l
}

// leaveBehind abandons sessions and leases at some nodes: new and renewed ones, with short and long timeouts.
func (s *story) leaveBehind(nodes []int) {
	for i, node := range nodes {
		for _, lasts := range []time.Duration{timeout, 2 * timeout} {
			s.arrive(node, lasts).abandon()
			moved := s.arrive(nodes[(i+1)%len(nodes)], 3*timeout-lasts)
			moved.timeout = lasts
			s.resume(moved, node)
			s.lease(moved, lasts)
			renew(s.ctx, moved, s.lease(moved, lasts))
			moved.abandon()
		}
	}
}

// fallSilent lets clients live on one kind of request for longer than their timeout, and then send nothing. A healthy
// cluster gives them the whole timeout, and then closes their connections.
func (s *story) fallSilent() {
	s.leaveBehind(s.voters)
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, node := range s.voters {
		for _, op := range []sdk.Op{{Kind: sdk.OpPing}, {Kind: sdk.OpExists, Path: "/"}, {Kind: sdk.OpSync, Path: "/"}, set(watchedRoot, "")} {
			v := s.arrive(node, timeout)
			clients.Go(func() { s.keepInTouch(v, op) })
		}
		writer := s.arrive(node, timeout)
		clients.Go(func() { // it leaves before its server has reported it
			defer writer.hangUp()
			time.Sleep(timeout / 3)
			if sent := time.Now(); writer.call(s.ctx, set(watchedRoot, "")) != nil {
				s.lives.promise(writer.life, sent.Add(timeout), "a write in a healthy cluster")
			}
		})
		l := s.lease(s.arrive(node, timeout), leaseTTL)
		clients.Go(func() {
			defer l.hangUp()
			for i := 0; i < 5 && l.held != nil; i++ {
				time.Sleep(leaseTTL * 9 / 10)
				renew(s.ctx, l.visitor, l)
			}
		})
	}
}

func (s *story) keepInTouch(v *visitor, op sdk.Op) {
	defer v.hangUp()
	for range 5 {
		time.Sleep(timeout/4 + upTo(v.rand, timeout/2))
		sent := time.Now()
		if v.call(s.ctx, op) == nil {
			s.t.Errorf("a healthy cluster does not answer %v in session %#x", op.Kind, v.info.ID)
			return
		}
		s.lives.promise(v.life, sent.Add(timeout), fmt.Sprintf("%v in a healthy cluster", op.Kind))
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout+lateness)
	defer cancel()
	time.Sleep(timeout * 3 / 4)
	v.guessPassword(ctx, v.rand.IntN(s.Size())) // that must not renew the session
	if _, err := v.conn.Next(ctx, make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
		s.t.Errorf("a session ends too late: the connection of %s is still open", v.life.mark)
	}
}

// returnLate resumes sessions and renews leases while no node can write. Their timeouts pass during that time, one after the
// other, so the leader puts the end of some into the log behind their renewal, or just before it.
func (s *story) returnLate() {
	const count, step, hung = 24, 25 * time.Millisecond, tick + 50*time.Millisecond
	renewer := s.arrive(s.leaderOr(0), 2*timeout)
	defer renewer.hangUp()
	var visitors []*visitor
	var lessees []*lessee
	began := time.Now()
	for i := range count {
		time.Sleep(time.Until(began.Add(time.Duration(i) * step)))
		v := s.arrive(s.voters[i%len(s.voters)], timeout)
		v.hangUp()
		visitors, lessees = append(visitors, v), append(lessees, s.lease(renewer, timeout+tick))
	}
	time.Sleep(time.Until(began.Add(timeout)))
	renewer.call(s.ctx, sdk.Op{Kind: sdk.OpPing})
	time.Sleep(time.Until(began.Add(timeout + tick + count/2*step)))
	for _, node := range s.voters {
		s.hang(node, logFile)
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, v := range visitors {
		clients.Go(func() {
			v.connect(s.ctx, v.rand.IntN(s.Size()))
			v.hangUp()
		})
	}
	clients.Go(func() {
		time.Sleep(hung - step) // the leader has decided to end some
		renew(s.ctx, renewer, lessees...)
	})
	time.Sleep(hung)
	s.Heal()
}

// moveBehind moves sessions while a follower is cut off for a moment. The follower passes on a write of a session that has
// left it, and is asked for a session of which it does not know yet.
func (s *story) moveBehind() {
	leader := s.leaderOr(0)
	follower := s.others(leader)[0]
	fresh, used := s.arrive(leader, timeout), s.arrive(follower, timeout)
	defer fresh.hangUp()
	defer used.hangUp()
	s.resume(fresh, follower) // the first write of its old connection has the number that the new one would use
	s.separate(s.Cut, follower)
	replaced := []*connection{fresh.move(s.ctx, leader), used.move(s.ctx, leader)}
	unknown := s.arrive(leader, timeout)
	defer unknown.hangUp()
	unknown.seen = 0 // as for a client that has had no reply yet
	time.AfterFunc(50*time.Millisecond, s.Heal)
	unknown.connect(s.ctx, follower)
	ctx, cancel := context.WithTimeout(s.ctx, timeout/2)
	defer cancel()
	for _, old := range replaced {
		if _, err := old.Next(ctx, make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
			s.t.Errorf("a replaced connection is still open: session %#x", old.Info().ID)
		}
		_ = old.Close() // never fails
	}
}

// elect lets the cluster lose its leader while sessions and leases have some of their time left. No client could renew
// them during the election, so the next leader gives them their whole timeout, and then ends them.
func (s *story) elect(fail func(leader int)) {
	s.leaveBehind(s.voters)
	time.Sleep(timeout / 4)
	elections, before := s.Said("election won"), time.Now()
	fail(s.leaderOr(0))
	for end := before.Add(time.Minute); s.Said("election won") == elections; time.Sleep(10 * time.Millisecond) {
		if before = time.Now(); before.After(end) {
			s.t.Fatal("the cluster has stopped: it elects no leader")
		}
	}
	s.lives.grantAll(before)
	time.Sleep(timeout)
}

// electAgain separates all nodes until the leader has given up. It then joins the leader, which has the longest log,
// with one follower.
func (s *story) electAgain(leader int) {
	time.Sleep(timeout / 2)
	conn := s.open(leader)
	for _, node := range s.voters {
		s.separate(s.Cut, node)
	}
	s.writeUnnoticed(conn, 50*time.Millisecond)
	for end := time.Now().Add(timeout); s.leaderOr(-1) >= 0 && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
	s.Rejoin(s.Name(leader), s.other(leader))
}

// commitAtFollower writes at a follower whose acknowledgements are late. It answers after a stored notice, before the leader
// has committed the write. The read index of every member must include it.
func (s *story) commitAtFollower() {
	leader := s.leaderOr(0)
	followers := s.others(leader)
	v := s.arrive(followers[0], timeout)
	defer v.hangUp()
	for _, follower := range followers {
		s.Delay(s.Name(follower), s.Name(leader), 50*time.Millisecond)
	}
	for range 30 {
		replies, reader := v.call(s.ctx, set("/register-0", "")), s.Node(s.voters[s.rand.IntN(len(s.voters))])
		must(s.t, reader.Sync(s.ctx))
		if status, err := reader.Status(s.ctx); err == nil && replies != nil && status.Zxid < replies[0].Zxid {
			s.t.Errorf("a read is stale: it is at %#x after the reply to %#x", status.Zxid, replies[0].Zxid)
		}
	}
}

// pauseMajority pauses the followers for longer than any session or lease lasts.
func (s *story) pauseMajority(leader int) {
	for _, follower := range s.others(leader) {
		s.pause(follower)
	}
	time.Sleep(3 * timeout)
	s.Heal()
}

// deposeUnawares cuts off a leader whose raft waits for its disk, and so still leads when the others have elected the next.
// It must neither answer reads with its old state, nor renew a lease that the next leader ends.
func (s *story) deposeUnawares() {
	old := s.leaderOr(0)
	l := s.lease(s.arrive(old, 3*timeout), leaseTTL) // outlasts the story, but not the wait in TestStories
	defer l.hangUp()
	renew(s.ctx, l.visitor, l)
	conn := s.open(old)
	s.hang(old, logFile, termFile)
	s.writeUnnoticed(conn, 10*time.Millisecond)
	s.separate(s.Cut, old)
	var clients sync.WaitGroup
	defer clients.Wait()
	end := time.Now().Add(2 * timeout)
	clients.Go(func() {
		for ; l.held != nil && l.conn != nil && time.Now().Before(end); time.Sleep(leaseTTL / 10) {
			renew(s.ctx, l.visitor, l)
		}
	})
	for s.once(s.ctx, s.others(old)[0], set("/register-0", "new")) == nil && time.Now().Before(end) {
		time.Sleep(10 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	if s.Node(old).Sync(ctx) == nil {
		s.t.Errorf("a read is stale: %s is cut off, and counts as up to date", s.Name(old))
	}
}

// restartAll crashes all nodes when their snapshots have the sessions and leases, and starts them again.
func (s *story) restartAll(leader int) {
	s.flood(leader)
	time.Sleep(timeout / 4)
	for _, node := range s.voters {
		s.Crash(node)
	}
	for _, node := range s.voters {
		s.Start(node)
	}
}

// flood writes a watched node so often that the nodes take snapshots, and drop the earlier entries.
func (s *story) flood(node int) {
	v := s.arrive(node, timeout)
	defer v.abandon()
	for range 100 {
		v.call(s.ctx, set("/register-0", ""))
	}
}

// jumpClocks sets the wall clocks forward and back.
func (s *story) jumpClocks() {
	for _, by := range []time.Duration{24 * time.Hour, -24 * time.Hour} {
		s.leaveBehind(s.voters)
		for _, node := range s.voters {
			s.Jump(node, by)
		}
		time.Sleep(timeout)
	}
}

// installSnapshot lets a follower skip changes that a client watches. The client closes its connection only afterwards, and
// gets the events when it comes back.
func (s *story) installSnapshot() {
	leader := s.leaderOr(0)
	follower := s.others(leader)[0]
	w := &watcher{visitor: s.visitor(3 * timeout)}
	defer w.hangUp()
	s.watchers = append(s.watchers, w)
	if !w.comeBack(s.ctx, follower) || !w.ask(s.ctx, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchPersistent, Path: "/register-0"}) {
		s.t.Fatal("a healthy cluster sets no watch")
	}
	installed := s.Said("Installed remote snapshot")
	s.separate(s.Cut, follower)
	s.leaveBehind(s.others(follower))
	s.flood(leader)
	time.Sleep(timeout * 3 / 4)
	s.separate(s.Break, follower)
	s.Heal()
	for end := time.Now().Add(timeout); s.Said("Installed remote snapshot") == installed; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatal("the follower installs no snapshot")
		}
	}
	w.confirmAll()
	w.hangUp()
	must(s.t, s.Serve(s.ctx))
	if !w.comeBack(s.ctx, follower) {
		s.t.Fatal("the follower does not take the watches")
	}
}
