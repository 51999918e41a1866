package coretest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/sdk"
)

// faults are all that can happen in a run. Those that come alone combine several faults at the moments at which they are
// dangerous; chance alone would take thousands of seeds for that.
var faults = []fault{
	{"cut one link", 1, 2, false, func(s *script, i int) { s.Cut(s.Name(i), s.other(i)) }},
	{"isolate", 2, 2, false, func(s *script, i int) { s.separate(s.Cut, i) }},
	{"split", 1, 5, false, func(s *script, i int) { s.separate(s.Cut, i, s.others(i)[0]) }},
	{"cut one link one way", 1, 2, false, func(s *script, i int) { s.CutOneWay(s.Name(i), s.other(i)) }},
	{"drop what it sends", 1, 2, false, func(s *script, i int) { s.separate(s.CutOneWay, i) }},
	{"drop what it receives", 1, 2, false, func(s *script, i int) { s.separate(reversed(s.CutOneWay), i) }},
	{"cut what it dials", 1, 2, false, func(s *script, i int) { s.separate(s.CutDialed, i) }},
	{"cut what others dial to it", 1, 2, false, func(s *script, i int) { s.separate(reversed(s.CutDialed), i) }},
	{"slow network", 1, 2, false, func(s *script, i int) { s.Slow(s.Name(i), 30*time.Millisecond) }},
	{"slow link", 1, 2, false, func(s *script, i int) { s.Delay(s.Name(i), s.other(i), 100*time.Millisecond) }},
	{"break connections", 1, 2, false, (*script).breakConnections},
	{"wrong address", 1, 2, false, (*script).redirect},

	{"slow log", 2, 1, false, func(s *script, i int) { s.slowDown(i, logFile) }},
	{"slow term writes", 1, 1, false, func(s *script, i int) { s.slowDown(i, termFile) }},
	{"hung log", 1, 1, false, func(s *script, i int) { s.hang(i, logFile) }},
	{"hung term writes", 1, 1, false, func(s *script, i int) { s.hang(i, termFile) }},
	{"hung disk", 1, 1, false, func(s *script, i int) { s.hang(i, logFile, termFile) }},
	{"pause", 2, 1, false, (*script).pause},
	{"clock jump", 1, 1, false, func(s *script, i int) { s.Jump(i, time.Duration(2*s.rand.IntN(2)-1)*24*time.Hour) }},

	{"stop", 1, 1, false, func(s *script, i int) { s.Stop(i); s.restart(i) }},
	{"crash", 2, 1, false, func(s *script, i int) { s.Crash(i); s.restart(i) }},
	{"power cut", 2, 1, false, func(s *script, i int) { s.PowerCut(s.rand, i); s.restart(i) }},
	{"power cut of all", 2, 1, false, (*script).blackout},
	{"lost data", 2, 3, false, (*script).loseData},

	{"crash during a sync", 3, 1, true, (*script).crashDuringSync},
	{"late heartbeat", 3, 3, true, (*script).lateHeartbeat},
	{"old leader returns", 4, 3, true, (*script).oldLeaderReturns},
	{"one member at two addresses", 10, 5, true, (*script).twoAddresses},
	{"lock holder cut off", 4, 2, true, (*script).cutOffHolder},
	{"replace a voter", 6, 1, true, (*script).replaceVoter},
	{"empty first member", 10, 1, true, (*script).emptyFirstMember},
	{"hung leader", 2, 3, true, (*script).hangLeader},
	{"silent in a message", 4, 3, true, (*script).silenceInMessage},
	{"silent in a snapshot", 8, 3, true, (*script).silenceInSnapshot},
	{"failed handover", 4, 2, true, (*script).failHandover},
	{"stalling disks", 1, 1, true, (*script).stallDisks},
	{"damage while stopped", 3, 1, true, (*script).damageStopped},
	{"damage while running", 3, 1, true, (*script).damageRunning},
	{"damage beside laggards", 3, 3, true, (*script).damageBesideLaggards},
}

func reversed(cut func(from, to string)) func(to, from string) {
	return func(to, from string) { cut(from, to) }
}

func (s *script) breakConnections(i int) {
	other := s.other(i)
	for range 1 + s.rand.IntN(5) {
		s.Break(s.Name(i), other)
		s.sleep(0, 20*time.Millisecond)
	}
}

// redirect makes the address of a node lead to another voter, while the node keeps running.
func (s *script) redirect(i int) {
	s.Redirect(s.Name(i), s.other(i))
	s.separate(s.Break, i)
}

func (s *script) slowDown(i int, f file) {
	most := []time.Duration{5 * time.Millisecond, 50 * time.Millisecond, 500 * time.Millisecond}[s.rand.IntN(3)]
	s.processOf(i).change(func(h *health) { h.slow[f] = most })
}

func (s *script) hang(i int, files ...file) {
	for _, f := range files {
		s.processOf(i).change(func(h *health) { h.hung[f] = true })
	}
}

func (s *script) pause(i int) {
	s.Pause(s.Name(i))
	s.processOf(i).change(func(h *health) { h.paused = true })
}

// failHandover has raft refuse entries for a while, between entries that it takes in the same term. The successor cannot
// store the log in time. Clients keep writing, and the earlier entries stay uncommitted until the handover has failed.
func (s *script) failHandover(i int) {
	leader := s.leaderOr(i)
	node, followers := s.Node(leader), s.others(leader)
	if node == nil {
		return
	}
	for _, follower := range followers {
		s.hang(follower, logFile)
	}
	s.burst()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	err := node.MoveLeader(ctx, sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, s.Name(followers[0]))
	s.note("the handover ends with: %v", err)
	s.burst()
	s.sleep(0, 200*time.Millisecond)
}

func (s *script) blackout(i int) {
	s.PowerCut(s.rand, append([]int{i}, s.others(i)...)...)
	s.restart(s.voters...)
}

// loseData has a founder come back with nothing, beside a node that may lack what the founder has acknowledged. The other
// nodes, which have it, are cut off.
func (s *script) loseData(i int) {
	if s.changes > 0 { // the founder could be the only one left of the members in its configuration
		return
	}
	behind := s.others(i)[0]
	s.separate(s.Cut, behind)
	s.sleep(0, time.Second)
	if s.Forget(i) {
		s.Heal()
		s.separate(s.Cut, i, behind)
		s.Start(i)
	}
}

// emptyFirstMember has the first member come back with nothing, when no other member of its configuration is left.
func (s *script) emptyFirstMember(int) {
	if s.staffed || s.Forgot || !slices.Contains(s.voters, 0) || len(s.founders) > 3 {
		return
	}
	for len(s.voters) < 3 {
		s.addVoter()
	}
	for _, i := range s.others(0) {
		if i < len(s.founders) {
			s.removeVoter(i)
			s.addVoter()
		}
	}
	must(s.t, s.Serve(s.t.Context()))
	s.burst()
	if s.Forget(0) {
		s.note("n1 has lost its data, and its configuration has %d members", len(s.founders))
		s.restart(0)
	}
}

// crashDuringSync kills a node that has written entries and not synced them. It finds them in the page cache when it
// starts. Only one other node can have them too.
func (s *script) crashDuringSync(i int) {
	leader := s.leaderOr(i)
	if len(s.voters) > 1 {
		i = s.others(leader)[0]
	}
	s.sleep(50*time.Millisecond, 100*time.Millisecond) // later entries would sync the earlier ones
	conn := s.open(leader)
	s.separate(s.Cut, i, leader)
	s.hang(i, logFile)
	s.writeUnnoticed(conn, 3*time.Millisecond)
	s.Crash(i)
	s.Start(i)
	s.sleep(0, time.Second)
}

// lateHeartbeat holds the leader's heartbeats back until another node writes a new term.
func (s *script) lateHeartbeat(i int) {
	s.separate(s.CutOneWay, s.leaderOr(i))
	_, release := s.traps.catch(3*time.Second, func(w diskWrite) bool { return w.key == termKey })
	defer release()
	s.Heal()
	s.sleep(time.Millisecond, 100*time.Millisecond)
}

// oldLeaderReturns kills a leader that has entries which no other node has. It starts again at about the moment at which
// the slow first write of the next leader ends.
func (s *script) oldLeaderReturns(i int) {
	old := s.leaderOr(i)
	conn := s.open(old)
	s.separate(s.Cut, old)
	s.writeUnnoticed(conn, 50*time.Millisecond)
	s.Crash(old)
	s.Heal()
	_, release := s.traps.catch(3*time.Second, func(w diskWrite) bool { return w.file == logFile && w.entries[0].Type == raft.LogNoop })
	s.sleep(50*time.Millisecond, 400*time.Millisecond)
	release()
	s.sleep(0, 10*time.Millisecond)
	s.Start(old)
	s.sleep(0, time.Second)
}

// twoAddresses gives a follower the address of a dead member, and then leaves the leader with that follower alone.
func (s *script) twoAddresses(i int) {
	leader := s.leaderOr(i)
	others := s.others(leader)
	dead, follower := others[0], others[1]
	s.Redirect(s.Name(dead), s.Name(follower))
	s.Crash(dead)
	s.sleep(200*time.Millisecond, time.Second)
	conn := s.open(leader)
	s.separate(s.Cut, leader, follower)
	s.writeUnnoticed(conn, 50*time.Millisecond)
	s.restart(dead)
}

// cutOffHolder keeps the server of the lock's holder from the others for longer than a session lasts, in one of the ways
// that the server can overlook.
func (s *script) cutOffHolder(i int) {
	s.lock.kept.Store(true)
	defer s.lock.kept.Store(false)
	for end := time.Now().Add(timeout + time.Second); s.lock.server() == "" && time.Now().Before(end); {
		s.sleep(0, 100*time.Millisecond)
	}
	i = s.voterNamed(s.lock.server(), i)
	switch leader := s.leaderOr(i); {
	case i != leader && s.rand.IntN(3) == 0:
		s.note("%s cannot dial, and learns late of the end of a session", s.Name(i))
		s.Slow(s.Name(i), 200*time.Millisecond)
		s.separate(s.CutDialed, i)
	default:
		s.note("the disk of %s hangs, and it is cut off", s.Name(i))
		conn := s.open(i)
		s.hang(i, logFile, termFile)
		s.writeUnnoticed(conn, 10*time.Millisecond)
		s.separate(s.Cut, i)
	}
	s.sleep(timeout+time.Second, 2*timeout)
}

// replaceVoter removes a voter and adds a new one; a single voter is removed last.
func (s *script) replaceVoter(i int) {
	if s.staffed || s.Forgot { // the script would not know the voters
		return
	}
	if len(s.voters) == 1 {
		s.addVoter()
		s.removeVoter(s.voters[s.rand.IntN(2)])
		return
	}
	if leader := s.leaderOr(i); s.rand.IntN(4) > 0 {
		i = s.others(leader)[0]
	}
	s.removeVoter(i)
	s.addVoter()
}

func (s *script) addVoter() {
	i, err := s.Join()
	must(s.t, err)
	s.note("promote %s", s.Name(i))
	s.changeMembers(i, s.Promote)
	s.voters = append(s.voters, i)
}

func (s *script) removeVoter(i int) {
	if s.awaitReady != nil {
		s.awaitReady()
	}
	s.note("remove %s", s.Name(i))
	s.voters = slices.DeleteFunc(s.voters, func(voter int) bool { return voter == i })
	s.changeMembers(i, s.Remove)
}

// changeMembers carries out a change. Mostly the node that begins to write the new member list first loses power then.
func (s *script) changeMembers(i int, change func(context.Context, int) error) {
	done := make(chan error, 1)
	var changing sync.WaitGroup
	defer changing.Wait()
	changing.Go(func() {
		<-time.After(time.Millisecond) // until the trap is armed
		done <- s.whole(s.t.Context(), i, change)
	})
	if s.rand.IntN(4) > 0 {
		p, release := s.traps.catch(time.Second, func(w diskWrite) bool {
			return w.file == logFile && w.entries[0].Type == raft.LogConfiguration
		})
		s.sleep(time.Millisecond, 20*time.Millisecond)
		if at := slices.IndexFunc(s.voters, func(voter int) bool { return s.processOf(voter) == p }); at >= 0 {
			s.note("power cut while %s writes the member list", p.id)
			s.cutPower(s.rand, s.voters[at])
			s.restart(s.voters[at])
		}
		release()
	}
	if err := <-done; err != nil {
		s.t.Fatalf("the cluster has stopped: a change of the members does not end: %v: %v", err, s.idle(s.t.Context()))
	}
	s.changes++
}
