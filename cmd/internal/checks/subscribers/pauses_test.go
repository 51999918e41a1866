//go:build slow

package subscribers

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// longestAbsence is the time after which a server starts again although consumers still wait. Without Grove, some
// ordered consumers wait until their server returns.
const longestAbsence = 25 * time.Second

// fault is a way to end a server. A lame duck is the slow and orderly stop of nats-server; Grove has only one kind of stop.
type fault string

const (
	stop     fault = "stop"
	lameDuck fault = "stop as a lame duck"
	kill     fault = "kill"
)

// turn is a fault that hits both clusters at the same moment.
type turn struct {
	fault  fault
	member int // counts from the leader of the stream, whose end stops all consumers
}

// turns returns each fault of each member once for each round. The order is random, because a client tries the servers in
// a fixed order, and so could meet every fault.
func turns(rounds int) (all []turn) {
	for i := range 3 * rounds {
		all = append(all, turn{stop, i % 3}, turn{lameDuck, i % 3}, turn{kill, i % 3})
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// comparePauses runs Grove and three nats-servers in step, so that both have the same machine and load. It only prints the
// pauses, because the random timeouts of elections decide which cluster wins a short run.
func comparePauses(t *testing.T) {
	all, next := new(pauseTable), make(chan turn)
	var beside sync.WaitGroup
	beside.Go(func() {
		t.Run("nats-server", func(t *testing.T) {
			c := newNATSCluster(t)
			s := newStory(c, &publisher{cluster: c}, shortAckWait)
			for turn := range next {
				s.endAndRestart(all, pauseRow{turn.fault, "nats-server"}, s.victim(turn))
			}
		})
		for range next { // after a failure, Grove continues alone
		}
	})
	t.Run("grove", func(t *testing.T) {
		c := newCluster(t, 3)
		s := newStory(c, &tree{cluster: c}, shortAckWait)
		for _, turn := range turns(*roundsFlag) {
			if next <- turn; turn.fault == lameDuck {
				turn.fault = stop
			}
			s.endAndRestart(all, pauseRow{turn.fault, "grove"}, s.victim(turn))
		}
		s.grow(4)
		s.awaitCopies()
		for len(s.members) > 1 {
			s.measure(all, pauseRow{"remove", "grove"}, s.members[0], s.removeFirst)
		}
	})
	close(next)
	beside.Wait()
	fmt.Print(all)
}

// victim returns the member that a turn ends. Both clusters lose the leader of their stream in the same turns.
func (s *story) victim(t turn) *member {
	leader := -1
	until(s.t, func() error {
		return s.ask(func(stream *jetstream.StreamInfo, _ []*jetstream.ConsumerInfo) error {
			if leader = slices.IndexFunc(s.members, func(m *member) bool { return m.ID == stream.Cluster.Leader }); leader < 0 {
				return errors.New("the stream has no leader")
			}
			return nil
		})
	})
	return s.members[(leader+t.member)%len(s.members)]
}

// endAndRestart measures the end and the return of a member. The member starts again when all consumers have continued
// without it, or after longestAbsence.
func (s *story) endAndRestart(all *pauseTable, row pauseRow, m *member) {
	s.measure(all, row, m, func() {
		switch row.fault {
		case stop:
			s.stop(m, syscall.SIGTERM)
		case lameDuck:
			s.stopAsLameDuck(m)
		case kill:
			s.stop(m, syscall.SIGKILL)
		}
		ended, want := time.Now(), s.writer.written.Load()+10
		until(s.t, func() error {
			if time.Since(ended) >= longestAbsence {
				return nil
			}
			return s.audience.missing(want, false)
		})
		s.start(m)
		s.awaitCopies()
	})
}

// measure prints for how long each subscriber has got no event during a fault of a member. A star marks those that lost
// their connection, an L those whose consumer the member led, and a number in brackets counts the events that came again.
func (s *story) measure(all *pauseTable, row pauseRow, m *member, do func()) {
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
	fmt.Fprintf(&line, "%s: %s %s (leads the stream: %t): writer %.1f", row.servers, row.fault, m.ID, led["stream"], s.writer.pauses.take().Seconds())
	_ = s.audience.each(func(name string, s *subscriber) error {
		if !isPlain(name) {
			pause := s.pauses.take()
			all.add(row, name, pause)
			fmt.Fprintf(&line, ", %s %.1f%s", name, pause.Seconds(), strings.Repeat("*", min(s.losses, 1)))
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

// pauseRow names a row of a pauseTable.
type pauseRow struct {
	fault   fault
	servers string
}

// pauseTable collects the pauses of both clusters.
type pauseTable struct {
	mu   sync.Mutex
	rows map[pauseRow]map[string][]float64 // seconds, by library and kind of consumer
}

// add records a pause of a subscriber. The durable consumers of one library share a column.
func (p *pauseTable) add(row pauseRow, subscriber string, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rows == nil {
		p.rows = map[pauseRow]map[string][]float64{}
	}
	if p.rows[row] == nil {
		p.rows[row] = map[string][]float64{}
	}
	for _, column := range []string{"all", strings.Join(strings.Split(subscriber, "-")[:2], "-")} {
		p.rows[row][column] = append(p.rows[row][column], pause.Seconds())
	}
}

// String returns the median, the mean and the longest pause of each row and column.
func (p *pauseTable) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var text strings.Builder
	out := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for i, row := range slices.SortedFunc(maps.Keys(p.rows), func(a, b pauseRow) int {
		return cmp.Or(cmp.Compare(a.fault, b.fault), cmp.Compare(a.servers, b.servers))
	}) {
		columns := slices.Sorted(maps.Keys(p.rows[row]))
		if i == 0 {
			fmt.Fprintf(out, "seconds, median/mean/longest\tpauses\t%s\n", strings.Join(columns, "\t"))
		}
		fmt.Fprintf(out, "%s: %s\t%d", row.fault, row.servers, len(p.rows[row]["all"]))
		for _, column := range columns {
			pauses := slices.Sorted(slices.Values(p.rows[row][column]))
			last, sum := len(pauses)-1, 0.0
			for _, pause := range pauses {
				sum += pause
			}
			fmt.Fprintf(out, "\t%.1f/%.1f/%.1f", (pauses[last/2]+pauses[(last+1)/2])/2, sum/float64(len(pauses)), pauses[last])
		}
		fmt.Fprintln(out)
	}
	_ = out.Flush() // a builder takes everything
	return text.String()
}

func TestTableHasTheMedianTheMeanAndTheLongestPause(t *testing.T) {
	var all pauseTable
	for name, seconds := range map[string]time.Duration{"go-durable": 9, "go-durable-new": 1, "js-ordered": 2} {
		all.add(pauseRow{"kill", "nats-server"}, name, 2*seconds*time.Second)
		all.add(pauseRow{"kill", "grove"}, name, seconds*time.Second)
	}
	const want = `seconds, median/mean/longest  pauses  all           go-durable      js-ordered
kill: grove                   3       2.0/4.0/9.0   5.0/5.0/9.0     2.0/2.0/2.0
kill: nats-server             3       4.0/8.0/18.0  10.0/10.0/18.0  4.0/4.0/4.0
`
	if got := all.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
