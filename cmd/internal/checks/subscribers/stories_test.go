package subscribers

import (
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

var (
	longFlag   = flag.Bool("long", false, "let the cluster grow to five members and shrink to one")
	roundsFlag = flag.Int("rounds", 0, "stop and kill each member so many times, remove them, and print the pauses of the subscribers")
)

// story is a cluster with a writer and the programs.
type story struct {
	*cluster
	writer   *writer
	audience *audience
}

// begin starts a cluster, and the writer and the programs in its first second. Nothing has failed then, so all subscribers
// must get each event once, on their first connection.
func begin(t *testing.T, size int) *story {
	s := &story{cluster: newCluster(t, size)}
	s.writer = &writer{cluster: s.cluster}
	s.audience = &audience{cluster: s.cluster, writer: s.writer, subscribers: map[string]*subscriber{}}
	s.writer.start()
	s.audience.start()
	s.awaitCopies()
	s.writer.await(40)
	s.audience.awaitEvents(true)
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
	s := begin(t, 3)
	s.step("a kill", func() { s.restart(s.members[0], syscall.SIGKILL) })
	for range *roundsFlag {
		for _, m := range s.members {
			s.measure("stop", m, func() { s.restart(m, syscall.SIGTERM) })
		}
		for _, m := range s.members {
			s.measure("kill", m, func() { s.restart(m, syscall.SIGKILL) })
		}
	}
	if *roundsFlag > 0 {
		s.grow(4)
		s.awaitCopies()
		for len(s.members) > 1 {
			s.measure("remove", s.members[0], s.removeFirst)
		}
	}
}

// measure prints for how long each subscriber has got no event during a fault of a member. A star marks those that lost
// their connection, an L those whose consumer the member led, and a number in brackets counts the events that came again.
func (s *story) measure(fault string, m *member, do func()) {
	led := map[string]bool{}
	until(s.t, func() error {
		return s.ask(func(stream *jetstream.StreamInfo, durables []*jetstream.ConsumerInfo) error {
			led["stream"] = stream.Cluster.Leader == m.ID
			for _, info := range durables {
				led[info.Name] = info.Cluster.Leader == m.ID
			}
			return nil
		})
	})
	s.writer.pauses.take()
	_ = s.audience.each(func(_ string, s *subscriber) error {
		s.pauses.take()
		s.losses, s.repeats = 0, 0
		return nil
	})
	do()
	s.writer.await(20)
	s.audience.awaitEvents(false)
	var line strings.Builder
	fmt.Fprintf(&line, "%s %s (leads the stream: %t): writer %.1f", fault, m.ID, led["stream"], s.writer.pauses.take().Seconds())
	_ = s.audience.each(func(name string, s *subscriber) error {
		if !isPlain(name) {
			fmt.Fprintf(&line, ", %s %.1f%s", name, s.pauses.take().Seconds(), strings.Repeat("*", min(s.losses, 1)))
			if led[name] {
				line.WriteString("L")
			}
			if s.repeats > 0 {
				fmt.Fprintf(&line, "[%d]", s.repeats)
			}
		}
		return nil
	})
	fmt.Println(&line)
}
