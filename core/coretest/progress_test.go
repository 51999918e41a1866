package coretest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// The faults of this file check that the cluster goes on while they last.

const (
	failoverTime = 5 * time.Second        // from a hang of the leader's disk until the cluster writes again
	silenceTime  = 10 * time.Second       // from the last byte of a member that falls silent until the others write again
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

// silenceInMessage lets a node fall silent in the middle of one of its next messages, of any kind.
func (s *script) silenceInMessage(i int) {
	if !s.settle() {
		return
	}
	name, skipped, share := s.Name(i), s.rand.IntN(30), s.rand.Float64()
	paused := s.PauseWithin(func(from string, data []byte) int {
		if from != name {
			return 0
		}
		skipped--
		if skipped >= 0 {
			return 0
		}
		return int(share * float64(len(data)))
	})
	s.burst()
	s.writeBesideSilence(paused, "a message", i)
}

// silenceInSnapshot lets the leader fall silent once it has announced a snapshot to a voter that the others then need.
func (s *script) silenceInSnapshot(i int) {
	if !s.settle() {
		return
	}
	away := s.others(s.leaderOr(i))[0]
	s.Stop(away)
	if conn := s.open(s.others(away)[0]); conn != nil {
		for i := range 80 { // enough entries for a snapshot, and enough bytes for another file of the log
			op := create(fmt.Sprintf("/unnoticed-%d-%d", len(s.played), i))
			op.Data = make([]byte, segment/20)
			exchange(s.t.Context(), conn, []sdk.Op{op})
		}
		_ = conn.Close() // never fails
	}
	s.sleep(time.Second, 1100*time.Millisecond) // until the others have written a snapshot
	paused := s.PauseWithin(func(_ string, data []byte) int {
		if bytes.Contains(data, []byte("SnapshotVersion")) { // a field of raft's request
			return len(data)
		}
		return 0
	})
	s.Start(away)
	s.writeBesideSilence(paused, "a snapshot", away)
}

// writeBesideSilence waits until a voter has fallen silent, and then for a write of the others. It stops as many further
// voters as a majority can spare, but not the node that is kept.
func (s *script) writeBesideSilence(paused <-chan string, within string, kept int) {
	var silent int
	select {
	case name := <-paused:
		silent = s.voterNamed(name, kept)
	case <-time.After(3 * time.Second):
		return
	}
	began := time.Now()
	s.note("%s falls silent within %s", s.Name(silent), within)
	if s.rand.IntN(2) == 0 {
		s.pause(silent) // otherwise only its site is cut off
	}
	spare := s.others(silent, kept)[:(len(s.voters)-1)/2-1]
	for _, i := range spare {
		s.pause(i)
	}
	for !s.writes(s.others(slices.Concat(spare, []int{silent})...)[0]) {
		if time.Since(began) > silenceTime {
			s.t.Errorf("no write for %v after %s fell silent", silenceTime, s.Name(silent))
			return
		}
		s.sleep(0, 50*time.Millisecond)
	}
	s.note("the others write again")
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
