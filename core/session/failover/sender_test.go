package failover

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica"
)

const timeout = 3 * time.Second

// member has a sender, and a log that commits or loses records when the test says so.
type member struct {
	*Sender
	term atomic.Uint64

	mu      sync.Mutex // guards all below
	refusal error      // of the log
	queue   []string   // that the log has taken
	applied []string   // without the marks
	unwell  bool
	gaveUp  bool
}

func newMember(t *testing.T) *member {
	m := new(member)
	m.Sender = NewSender(Config{
		Propose: m.take, NewMark: func() []byte { return fmt.Append(nil, "mark ", rand.Uint64()) }, Timeout: timeout, Term: m.term.Load,
		Unwell:  func() (unwell bool) { m.with(func() { unwell = m.unwell }); return unwell },
		Waiting: func() {}, GiveUp: func() { m.with(func() { m.gaveUp = true }) },
	})
	go m.Run(t.Context())
	m.LeaderFound()
	return m
}

func (m *member) with(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *member) take(record []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refusal == nil && len(m.queue) >= 6 {
		return replica.ErrBusy
	}
	if m.refusal == nil {
		m.queue = append(m.queue, string(record))
	}
	return m.refusal
}

// commit applies the oldest record of the log, beside one of another member.
func (m *member) commit() {
	entry := [][]byte{[]byte("foreign")}
	m.with(func() {
		if len(m.queue) > 0 {
			entry = append(entry, []byte(m.queue[0]))
			if !strings.HasPrefix(m.queue[0], "mark") {
				m.applied = append(m.applied, m.queue[0])
			}
			m.queue = m.queue[1:]
		}
	})
	m.Applying(entry)
	synctest.Wait()
}

// lose breaks the route. The log keeps at most some of the oldest records.
func (m *member) lose(keep int) {
	m.with(func() { m.refusal, m.queue = replica.ErrNoLeader, m.queue[:min(keep, len(m.queue))] })
	m.LeaderLost()
	synctest.Wait()
}

func (m *member) find() {
	m.with(func() { m.refusal = nil })
	m.LeaderFound()
	synctest.Wait()
}

func (m *member) expect(t *testing.T, want ...string) {
	t.Helper()
	for range 20 {
		m.commit()
	}
	if !slices.Equal(m.applied, want) {
		t.Errorf("applied: %v, want %v", m.applied, want)
	}
}

// Routes break at any moment, also while the sender recovers from the last break, and the log is often full.
func TestEachRecordIsAppliedOnceAndInOrder(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			m, r := newMember(t), rand.New(rand.NewPCG(seed, 0))
			var taken []string
			for i := range 200 {
				switch step := r.IntN(10); {
				case step < 4:
					over, err := m.Propose(fmt.Append(nil, i), nil)
					if over == nil && err == nil {
						taken = append(taken, fmt.Sprint(i))
					}
				case step < 9:
					m.commit()
				default:
					m.lose(r.IntN(7))
					m.find()
				}
			}
			m.expect(t, taken...)
		})
	}
}

func TestAbandonedAndForgottenRecordsAreNotProposedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, left := newMember(t), make(chan struct{})
		_, _ = m.Propose([]byte("perhaps in the snapshot"), nil)
		m.Forget()
		_, _ = m.Propose([]byte("its client has left"), left)
		_, _ = m.Propose([]byte("awaited"), nil)
		m.lose(0)
		close(left)
		m.find()
		m.expect(t, "awaited")
	})
}

func TestSenderGivesUp(t *testing.T) {
	for unwell, after := range map[bool]time.Duration{true: 0, false: timeout} {
		synctest.Test(t, func(t *testing.T) {
			m, began := newMember(t), time.Now()
			_, _ = m.Propose([]byte("in doubt"), nil)
			m.with(func() { m.unwell, m.refusal = unwell, replica.ErrNoLeader })
			over, err := m.Propose([]byte("before the member has noticed"), nil)
			if over == nil {
				t.Fatalf("a record for a broken route does not wait: %v", err)
			}
			m.lose(0)
			<-over
			_, err = m.Propose([]byte("too late"), nil)
			if !m.gaveUp || time.Since(began) != after || !errors.Is(err, replica.ErrNoLeader) {
				t.Errorf("unwell: %v; gave up: %v after %v, want %v; the next record: %v", unwell, m.gaveUp, time.Since(began), after, err)
			}
			m.find()
			m.expect(t)
		})
	}
}

// Split votes make an election long. The member takes part in them, so it keeps its clients.
func TestEachNewTermRestartsTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t)
		_, _ = m.Propose([]byte("awaited"), nil)
		m.lose(0)
		for range 3 {
			m.term.Add(1)
			time.Sleep(timeout * 3 / 4)
		}
		m.find()
		m.expect(t, "awaited")
	})
}
