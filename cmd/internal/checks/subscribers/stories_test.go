//go:build slow

package subscribers

import (
	"flag"
	"fmt"
	"syscall"
	"testing"
)

var (
	longFlag   = flag.Bool("long", false, "let the cluster grow to five members and shrink to one")
	roundsFlag = flag.Int("rounds", 0, "stop and kill each server of Grove and of a NATS cluster so many times, and print the pauses")
)

// story is a cluster with a writer and the programs.
type story struct {
	*cluster
	writer   *writer
	audience *audience
}

// The durable consumers get a message again after so many seconds without its acknowledgement.
const (
	shortAckWait   = 5  // as the manual recommends
	patientAckWait = 10 // so that a busy machine causes no repeats
)

// newStory starts the writer and the programs, and waits until all subscribers get events.
func newStory(c *cluster, to target, ackWait int) *story {
	s := &story{cluster: c, writer: &writer{cluster: c, target: to}}
	s.audience = &audience{cluster: c, writer: s.writer, ackWait: ackWait, subscribers: map[string]*subscriber{}}
	s.writer.start()
	s.audience.start()
	s.awaitCopies()
	s.writer.await(40)
	s.audience.awaitEvents(true)
	return s
}

// begin starts a cluster, and the writer and the programs in its first second. Nothing has failed then, so all subscribers
// must get each event once, on their first connection.
func begin(t *testing.T, size int) *story {
	c := newCluster(t, size)
	s := newStory(c, &tree{cluster: c}, patientAckWait)
	must(t, s.audience.each(func(name string, s *subscriber) error {
		if s.losses > 0 || s.repeats > 0 {
			return fmt.Errorf("%s has lost %d connections, and got %d events twice", name, s.losses, s.repeats)
		}
		return nil
	}))
	return s
}

// step changes the cluster under the running programs. Then they start again, and must continue at their places.
func (s *story) step(name string, change func()) {
	s.t.Log(name)
	change()
	s.awaitCopies()
	s.writer.await(10)
	s.writer.stop()
	s.audience.settle()
	s.audience.start()
	s.writer.start()
	s.writer.await(10)
	s.audience.awaitEvents(true)
}

// restart ends a member with a signal, and starts it again when the subscribers have continued without it.
func (s *story) restart(m *member, signal syscall.Signal) {
	s.stop(m, signal)
	s.writer.await(10)
	s.audience.awaitEvents(false)
	s.start(m)
	s.awaitCopies()
}

func (s *story) restartAll() {
	for _, m := range s.members {
		s.restart(m, syscall.SIGTERM)
	}
}

// removeFirst removes the oldest member, and stops it when the subscribers have continued without it.
func (s *story) removeFirst() {
	m := s.members[0]
	s.remove(m)
	s.writer.await(10)
	s.audience.awaitEvents(false)
	s.stop(m, syscall.SIGTERM)
	s.awaitCopies()
}

func TestSubscribersOfAGrowingCluster(t *testing.T) {
	t.Parallel()
	s := begin(t, 1)
	s.step("three members", func() { s.grow(3) })
	if *longFlag {
		s.step("five members", func() { s.grow(5) })
	}
	s.step("a rolling restart", s.restartAll)
	for *longFlag && len(s.members) > 1 {
		s.step(fmt.Sprint(len(s.members)-1, " members"), s.removeFirst)
	}
}

func TestSubscribersOfANewCluster(t *testing.T) {
	t.Parallel()
	if *roundsFlag > 0 {
		comparePauses(t)
		return
	}
	s := begin(t, 3)
	s.step("a kill", func() { s.restart(s.members[0], syscall.SIGKILL) })
}
