package coretest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// rounds is how often faults begin and end in one run.
const rounds = 3

// script lets faults happen to the voters of a cluster, in rounds. All nodes run again at the end of each fault, and the
// network and the disks are healthy at the end of each round. It runs on the virtual time of testing/synctest.
type script struct {
	*Cluster
	t       *testing.T
	rand    *rand.Rand
	voters  []int // without those that Cluster.Staff adds and removes
	staffed bool  // Cluster.Staff runs
	lock    *lock
	bursts  chan int // tells a client without pauses how many requests to send
	began   time.Time
	played  []string // the faults so far, for the report of a failure
	changes int      // of the members

	moreFaults []fault // that only this run can have
	awaitReady func()  // unless it is nil, it runs before each round, and before a voter is removed
}

// fault is something that happens to a node, and perhaps to others.
type fault struct {
	name      string
	weight    int // how often it is drawn, relative to the others
	minVoters int
	alone     bool // it needs a healthy cluster and takes a whole round
	play      func(s *script, node int)
}

// run plays all rounds.
func (s *script) run() {
	for range rounds {
		if s.awaitReady != nil {
			s.awaitReady()
		}
		f := s.draw()
		if f.alone {
			s.awaitLeader()
		}
		s.burst()
		node := s.victim()
		s.play(f, node)
		if second := s.draw(); !f.alone && !second.alone && s.rand.IntN(2) == 0 {
			s.play(second, []int{node, s.victim()}[s.rand.IntN(2)])
		}
		if !f.alone {
			s.sleep(0, timeout+time.Second)
		}
		s.Heal()
		s.sleep(0, time.Second)
	}
}

// playSimple plays a fault that needs no other clients, and ends it.
func (s *script) playSimple() {
	f := s.draw()
	for f.alone {
		f = s.draw()
	}
	s.play(f, s.victim())
	s.sleep(0, time.Second)
	s.Heal()
}

// rest waits until all members serve, and have applied the same transactions.
func (s *script) rest() {
	if err := s.Serve(s.t.Context()); err != nil {
		s.t.Fatalf("the cluster has stopped: %v", err)
	}
	must(s.t, s.Quiet(s.t.Context()))
}

// await waits for a condition, and fails the test with a text if it does not come.
func (s *script) await(failure string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(10 * time.Second); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatal(failure)
		}
	}
}

// insist sends a request as the superuser until it gets a reply.
func (s *script) insist(op sdk.Op) sdk.Message {
	s.t.Helper()
	var replies []sdk.Message
	s.await("the cluster has stopped: a request gets no reply", func() bool {
		replies = s.onceAs(s.t.Context(), s.voters[0], asBoss, op)
		return replies != nil
	})
	return replies[0]
}

// mustDo insists on requests that must succeed and can be repeated.
func (s *script) mustDo(ops ...sdk.Op) (replies []sdk.Message) {
	s.t.Helper()
	for _, op := range ops {
		m := s.insist(op)
		if m.Code != sdk.OK && m.Code != sdk.CodeNodeExists {
			s.t.Fatalf("%v %s: %v, %v", op.Kind, op.Path, m.Code, m.Result.Refusal)
		}
		replies = append(replies, m)
	}
	return replies
}

func (s *script) play(f fault, node int) {
	s.note("%s: %s", f.name, s.Name(node))
	f.play(s, node)
}

// note adds a line to the report.
func (s *script) note(format string, args ...any) {
	s.played = append(s.played, fmt.Sprintf("%v %s", time.Since(s.began).Round(time.Millisecond), fmt.Sprintf(format, args...)))
}

// draw returns a random fault that is possible with the present voters.
func (s *script) draw() (drawn fault) {
	total := 0
	for _, f := range slices.Concat(faults, s.moreFaults) {
		if len(s.voters) < f.minVoters {
			continue
		}
		if total += f.weight; s.rand.IntN(total) < f.weight {
			drawn = f
		}
	}
	return drawn
}

// burst starts the clients without pauses, and returns while they are in the middle of their requests.
func (s *script) burst() {
	for range 1 + s.rand.IntN(busyClients) {
		select {
		case s.bursts <- 20 + s.rand.IntN(60):
		default:
		}
	}
	s.sleep(0, 40*time.Millisecond)
}

// victim returns a voter: often the leader, or the server of the client that holds the lock.
func (s *script) victim() int {
	node := s.voters[s.rand.IntN(len(s.voters))]
	switch s.rand.IntN(3) {
	case 0:
		return s.leaderOr(node)
	case 1:
		return s.voterNamed(s.lock.server(), node)
	}
	return node
}

// voterNamed returns the voter with a name, or another node if there is none.
func (s *script) voterNamed(name string, otherwise int) int {
	if i := slices.IndexFunc(s.voters, func(i int) bool { return s.Name(i) == name }); i >= 0 {
		return s.voters[i]
	}
	return otherwise
}

// leaderOr returns the voter that leads, or another node if none does.
func (s *script) leaderOr(otherwise int) int {
	for _, i := range s.voters {
		if status, err := s.Node(i).Status(s.t.Context()); err == nil && status.Serving && status.Role == sdk.RoleLeader {
			return i
		}
	}
	return otherwise
}

// awaitLeader waits some seconds for a leader among the voters. A member that Staff has added may lead instead.
func (s *script) awaitLeader() {
	for end := time.Now().Add(3 * time.Second); s.leaderOr(-1) < 0 && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
}

// others returns the voters except for some, in a random order.
func (s *script) others(except ...int) []int {
	list := slices.DeleteFunc(slices.Clone(s.voters), func(i int) bool { return slices.Contains(except, i) })
	s.rand.Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
	return list
}

// other returns the name of a random voter other than a node.
func (s *script) other(node int) string { return s.Name(s.others(node)[0]) }

// separate calls cut for each node of a group with each node outside it.
func (s *script) separate(cut func(inside, outside string), group ...int) {
	for outside := range s.Size() {
		for _, inside := range group {
			if !slices.Contains(group, outside) {
				cut(s.Name(inside), s.Name(outside))
			}
		}
	}
}

// between returns a random duration.
func (s *script) between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.rand.Int64N(int64(most-least)))
}

func (s *script) sleep(least, most time.Duration) { time.Sleep(s.between(least, most)) }

// restart starts nodes after a while.
func (s *script) restart(nodes ...int) {
	s.sleep(0, time.Second)
	for _, i := range nodes {
		s.Start(i)
	}
}

// open opens a session at a node. It returns nil if the node does not answer soon.
func (s *script) open(node int) *connection {
	ctx, cancel := context.WithTimeout(s.t.Context(), 200*time.Millisecond)
	defer cancel()
	conn, _ := s.connect(ctx, node, sdk.Login{})
	return conn
}

// writeUnnoticed sends a write that no check knows of, and closes the connection after a time.
func (s *script) writeUnnoticed(conn *connection, wait time.Duration) {
	if conn != nil {
		ctx, cancel := context.WithTimeout(s.t.Context(), wait)
		defer cancel()
		exchange(ctx, conn, []sdk.Op{create(fmt.Sprintf("/unnoticed-%d", len(s.played)))})
		_ = conn.Close() // never fails
	}
}
