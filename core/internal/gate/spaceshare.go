package gate

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	competition  = 10 * time.Second       // for which a write makes its party a competitor of the others
	demandPeriod = 100 * time.Millisecond // between two divisions of the rate
	noticeLife   = 4 * demandPeriod       // for which the notice of another member counts
)

// SpaceShare divides the write path between the spaces, by their weights. The writes outside them are one more party.
//
// It does nothing while only one party writes. While several do, they divide a rate, and also what may be in flight: as
// much as that rate needs on a log that is as fast as its fastest recent write. So entries stay short, and the parties keep
// their proportions on a server that cannot reach the rate.
//
// Each member sees in the log that parties compete. It limits its own clients, and tells the other members their demand.
type SpaceShare struct {
	id     string  // of this member
	rate   float64 // cost a second; 0: no limit
	peers  question.Transport
	others func() []string // returns the ids of the other members

	active  atomic.Bool   // parties compete
	until   atomic.Int64  // by session.Elapsed, when they no longer do
	applied atomic.Int64  // cost of the writes that were applied in this period
	wake    chan struct{} // of capacity one: run has work

	// The lock of the state guards these two.
	lastParty string
	lastWrite time.Duration // by session.Elapsed

	mu       sync.Mutex // guards the fields below and the lanes; no other lock is taken under it
	lanes    map[string]*lane
	notices  map[string]notice // by member
	division division
	window   window
}

// NewSpaceShare returns a share for a rate of small writes a second. With 0 it never limits the sessions of this member.
func NewSpaceShare(id string, rate int, peers question.Transport, others func() []string) *SpaceShare {
	s := &SpaceShare{
		id: id, rate: float64(rate) * smallWrite, peers: peers, others: others, wake: make(chan struct{}, 1),
		lastWrite: math.MinInt64, lanes: make(map[string]*lane), notices: make(map[string]notice),
	}
	s.until.Store(math.MinInt64)
	return s
}

// written takes note that a write of a party was applied. The caller holds the state.
func (s *SpaceShare) written(party string, cost int, now time.Duration) {
	if s.active.Load() {
		s.applied.Add(int64(cost))
	}
	if until := s.lastWrite + competition; party != s.lastParty && until > now && s.rate > 0 {
		s.until.Store(int64(until))
		s.active.Store(true)
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	s.lastParty, s.lastWrite = party, now
}

// Turn is the permission for one write. It counts as in flight until End.
type Turn struct {
	share   *SpaceShare
	lane    *lane
	cost    int
	granted chan struct{} // of a write that waits; closed when it may pass
	began   time.Time
}

// End ends a turn. Applied says that the write has been through the log.
func (t *Turn) End(applied bool) {
	s, now := t.share, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if applied {
		s.window.written(now.Sub(t.began))
	}
	t.lane.inFlight -= t.cost
	t.lane.admit(now)
}

// try returns the turn of a write, or nil if it would have to wait.
func (s *SpaceShare) try(c charge) *Turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	l := s.lane(c.party, now)
	l.update(now)
	if l.waiting.Len() > 0 || !l.isOpen() {
		return nil
	}
	t := &Turn{share: s, lane: l, cost: c.cost}
	l.pass(t, now)
	return t
}

// await returns the turn of a write when it has come, or nil if ctx ends first.
func (s *SpaceShare) await(ctx context.Context, c charge) *Turn {
	s.mu.Lock()
	now := time.Now()
	l := s.lane(c.party, now)
	l.update(now)
	t := &Turn{share: s, lane: l, cost: c.cost, granted: make(chan struct{})}
	place := l.waiting.PushBack(t)
	l.admit(now)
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
	l.waiting.Remove(place)
	return nil
}

// lane returns the lane of a party. The caller holds mu.
func (s *SpaceShare) lane(party *access.Space, now time.Time) *lane {
	l := s.lanes[party.Name]
	if l == nil {
		l = &lane{weight: party.Weight, updated: now, credit: math.MaxFloat64}
		l.timer = time.AfterFunc(math.MaxInt64, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			l.admit(time.Now())
		})
		s.lanes[party.Name] = l
		s.size(party.Name, l)
	}
	l.weight = party.Weight
	return l
}

// size gives a lane its rate and its window. The caller holds mu.
func (s *SpaceShare) size(party string, l *lane) {
	l.rate = s.division.rateOf(party, l.weight, s.rate)
	l.window = s.window.size(s.rate) * l.rate / s.rate
}

// waiting returns how many sessions wait for a turn of a party.
func (s *SpaceShare) waiting(party string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lanes[party]; l != nil {
		return l.waiting.Len()
	}
	return 0
}

// Answer takes the notice of another member, in the body of a question.Demands.
func (s *SpaceShare) Answer(_ context.Context, body []byte) ([]byte, error) {
	n := notice{arrived: time.Now()}
	if err := json.Unmarshal(body, &n); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notices[n.Member] = n
	return nil, nil
}

// run divides the rate and tells the other members, once in a period while parties compete. It ends with ctx.
func (s *SpaceShare) run(ctx context.Context) {
	var telling sync.WaitGroup // each notice ends within question.Timeout
	defer telling.Wait()
	defer s.dissolve()
	for last := time.Now(); ; last = time.Now() {
		wake, period := s.wake, (<-chan time.Time)(nil)
		s.active.Store(session.Elapsed() < time.Duration(s.until.Load()))
		if s.active.Load() {
			wake, period = nil, time.After(demandPeriod)
		} else {
			s.dissolve()
		}
		select {
		case <-wake:
			continue
		case <-period:
		case <-ctx.Done():
			return
		}
		if own := s.divide(time.Since(last)); len(own.Demands) > 0 {
			body, _ := json.Marshal(own) // texts and finite numbers cannot fail
			for _, member := range s.others() {
				telling.Go(func() { _, _ = question.Ask(ctx, s.peers, member, question.Demands, body) }) // the next one follows soon
			}
		}
	}
}

// divide ends a period. It sizes the lanes, and returns the demands that matter to the other members.
func (s *SpaceShare) divide(period time.Duration) notice {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, own := time.Now(), notice{Member: s.id, Demands: make(map[string]demand)}
	s.division = division{}
	s.window.advance(now, float64(s.applied.Swap(0))/period.Seconds())
	for party, l := range s.lanes {
		l.measure(now, period)
		if l.isIdle() {
			l.dissolve(now)
			delete(s.lanes, party)
			continue
		}
		s.division.add(party, l.demand, false)
		if l.demand.Hungry || l.demand.Rate > l.rate/16 {
			own.Demands[party] = l.demand
		}
	}
	for member, n := range s.notices {
		if now.Sub(n.arrived) > noticeLife {
			delete(s.notices, member)
			continue
		}
		for party, asked := range n.Demands {
			s.division.add(party, asked, true)
		}
	}
	for party, l := range s.lanes {
		s.size(party, l)
		l.admit(now)
	}
	return own
}

// dissolve lets all waiting writes pass, and forgets the lanes.
func (s *SpaceShare) dissolve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.lanes {
		l.dissolve(time.Now())
	}
	clear(s.lanes)
	s.division, s.window = division{}, window{}
}
