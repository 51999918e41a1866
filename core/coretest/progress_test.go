package coretest

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// The faults of this file check that the cluster goes on while they last.

const (
	failoverTime = 5 * time.Second        // from a hang of the leader's disk until the cluster writes again
	stallTime    = 500 * time.Millisecond // the longest write of a disk that is only slow
)

// settle waits until all nodes serve, and reports whether the script knows the voters.
func (s *script) settle() bool {
	if s.staffed || s.Forgot {
		return false
	}
	if err := s.Serve(s.t.Context()); err != nil {
		s.t.Fatalf("the cluster has stopped: %v", err)
	}
	return true
}

// hangLeader lets the leader's disk hang until another node has carried out a write.
func (s *script) hangLeader(i int) {
	if !s.settle() {
		return
	}
	leader := s.leaderOr(i)
	s.hang(leader, logFile, termFile)
	hung := time.Now()
	s.sleep(100*time.Millisecond, 200*time.Millisecond) // a write that was under way may still be committed
	for !s.writes(s.others(leader)[0]) {
		if time.Since(hung) > failoverTime {
			s.t.Errorf("no write for %v after the disk of the leader %s began to hang", failoverTime, s.Name(leader))
			return
		}
		s.sleep(0, 50*time.Millisecond)
	}
}

// writes reports whether a node opens a session and closes it soon. Both are writes.
func (s *script) writes(node int) bool {
	conn := s.open(node)
	if conn == nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 200*time.Millisecond)
	defer cancel()
	return len(exchange(ctx, conn, []sdk.Op{{Kind: sdk.OpCloseSession}})) == 1
}

// stallDisks makes the disks of some voters slow. That may cost one election, and no more.
func (s *script) stallDisks(int) {
	if !s.settle() {
		return
	}
	before := s.Said("election won")
	for _, i := range s.others()[:1+s.rand.IntN(len(s.voters))] {
		s.processOf(i).change(func(h *health) { h.slow = [2]time.Duration{stallTime, stallTime} })
	}
	s.sleep(3*time.Second, 5*time.Second)
	if elections := s.Said("election won") - before; elections > 1 {
		s.t.Errorf("slow disks have caused %d elections", elections)
	}
}
