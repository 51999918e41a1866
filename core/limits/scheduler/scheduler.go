package scheduler

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/session"
)

const (
	// SmallWrite is the least cost of an operation. A larger one costs its bytes.
	SmallWrite = 512
	// Pipelines is the party of the pipelines that yield to single writes. No space can have its name.
	Pipelines = "/pipelines"

	period     = 100 * time.Millisecond // between two divisions
	noticeLife = 4 * period             // for which the notice of another member counts

	singleNotices = time.Second // between two notices of delayed single writes
)

// Scheduler gives the writes of this member their turns. Many goroutines may use it at once.
type Scheduler struct {
	id     string  // of this member
	rate   float64 // cost a second that the operator allows; 0: what the cluster reaches; negative: no write needs a turn
	peers  question.Transport
	others func() []string // returns the ids of the other members

	spaces, pipelines contest
	delayed           atomic.Bool   // a pipeline has delayed a single write of this member since the last notice
	applied           atomic.Int64  // cost of the writes that were applied since the last call of AfterBatch
	wake              chan struct{} // of capacity one: Run has work

	// The lock of the state guards these. The times are those of session.Elapsed.
	lastParty               string
	lastWrite, lastPipeline time.Duration

	mu      sync.Mutex // guards the fields below, the seats and the turns; no other lock is taken under it
	lanes   lanes
	notices map[string]notice // by member
}

// New returns a scheduler. A positive rate of small writes a second limits the parties besides, and a negative one turns
// the scheduler off for the clients of this member.
func New(id string, rate int, peers question.Transport, others func() []string) *Scheduler {
	s := &Scheduler{
		id: id, rate: float64(rate) * SmallWrite, peers: peers, others: others, wake: make(chan struct{}, 1),
		lastWrite: math.MinInt64, lastPipeline: math.MinInt64, notices: make(map[string]notice),
	}
	s.spaces.until.Store(math.MinInt64)
	s.pipelines.until.Store(math.MinInt64)
	s.lanes = lanes{mu: &s.mu, rate: s.rate, byParty: make(map[string]*lane)}
	return s
}

// Seat stands for one session. The zero value is ready for use.
type Seat struct {
	inFlight int // cost of its turns
}

// Charge is what one party pays for a write of a session.
type Charge struct {
	Party     string
	Weight    int64
	Cost      int
	Seat      *Seat
	Pipelined bool // the session has more writes on their way
}

// Turn is the permission for one write. It counts as in flight until End.
type Turn struct {
	scheduler *Scheduler
	lane      *lane
	seat      *Seat
	cost      int
	pipelined bool
	granted   chan struct{} // of a write that waits; closed when it may pass
	began     time.Time
}

// End ends a turn. Applied says that the write has been through the log; AfterBatch must follow then.
func (t *Turn) End(applied bool) {
	s, now := t.scheduler, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	t.lane.end(t)
	if applied {
		s.lanes.window.written(now.Sub(t.began))
	} else {
		s.lanes.settle(now, 0)
	}
}

// AfterBatch passes on the room that the writes of a batch of entries have left.
func (s *Scheduler) AfterBatch() {
	if !s.Active() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	applied := float64(s.applied.Swap(0))
	s.lanes.applied += applied
	s.lanes.settle(time.Now(), applied)
}

// Try returns the turn of a write, or nil if it would have to wait.
func (s *Scheduler) Try(c Charge) *Turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t, passed := s.ask(c); passed {
		return t
	}
	return nil
}

// Await returns the turn of a write when it has come, or nil if ctx ends first.
func (s *Scheduler) Await(ctx context.Context, c Charge) *Turn {
	s.mu.Lock()
	t, passed := s.ask(c)
	if passed {
		s.mu.Unlock()
		return t
	}
	place := t.lane.enqueue(t)
	s.mu.Unlock()
	select {
	case <-t.granted:
		return t
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !t.began.IsZero() {
		return t
	}
	t.lane.leave(place, time.Now())
	return nil
}

// ask returns a new turn, which has passed if its lane is open. The caller holds mu.
func (s *Scheduler) ask(c Charge) (t *Turn, passed bool) {
	now := time.Now()
	t = &Turn{scheduler: s, lane: s.lanes.of(c, now), seat: c.Seat, cost: c.Cost, pipelined: c.Pipelined}
	if !s.Active() { // the contest has just ended, and nothing would wake the write
		t.lane.pass(t, now)
		return t, true
	}
	return t, t.lane.try(t, now)
}

// Waiting returns how many sessions wait for a turn of a party.
func (s *Scheduler) Waiting(party string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lanes.byParty[party]; l != nil {
		return l.waiting.Len()
	}
	return 0
}

// Answer takes the notice of another member, in the body of a question.Demands.
func (s *Scheduler) Answer(_ context.Context, body []byte) ([]byte, error) {
	n := notice{arrived: time.Now()}
	if err := json.Unmarshal(body, &n); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notices[n.Member] = n
	return nil, nil
}

// Run divides the write path and tells the other members, once in a period while parties compete. It ends with ctx.
func (s *Scheduler) Run(ctx context.Context) {
	var telling sync.WaitGroup // each notice ends within question.Timeout
	defer telling.Wait()
	defer s.dissolve()
	tell := func(name question.Name, body []byte) {
		for _, member := range s.others() {
			telling.Go(func() { _, _ = question.Ask(ctx, s.peers, member, name, body) }) // the next one follows soon
		}
	}
	for s.awaitContest(ctx) {
		for began, told := time.Now(), (time.Time{}); s.review(); {
			if began.Sub(told) >= singleNotices && s.delayed.Swap(false) { // the pipeline may be at another member
				tell(question.SingleWrites, nil)
				told = began
			}
			select {
			case <-time.After(period):
			case <-ctx.Done():
				return
			}
			now := time.Now()
			if own := s.divide(now, now.Sub(began)); len(own.Demands) > 0 || own.Fastest > 0 {
				body, _ := json.Marshal(own) // texts and finite numbers cannot fail
				tell(question.Demands, body)
			}
			began = now
		}
	}
}

// awaitContest waits until parties compete. It returns false if ctx ends first.
func (s *Scheduler) awaitContest(ctx context.Context) bool {
	for !s.review() {
		s.dissolve()
		select {
		case <-s.wake:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// review ends the contests that are over, and reports whether one goes on.
func (s *Scheduler) review() bool {
	now := session.Elapsed()
	spaces, pipelines := s.spaces.review(now), s.pipelines.review(now)
	return spaces || pipelines
}

// divide ends a period, and returns the notice of this member.
func (s *Scheduler) divide(now time.Time, length time.Duration) notice {
	s.mu.Lock()
	defer s.mu.Unlock()
	for member, n := range s.notices {
		if now.Sub(n.arrived) > noticeLife {
			delete(s.notices, member)
		}
	}
	own := s.lanes.divide(now, length, s.notices)
	own.Member = s.id
	return own
}

// dissolve lets all waiting writes pass, and forgets what was measured.
func (s *Scheduler) dissolve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lanes.dissolve(time.Now())
}
