package gate

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
)

const (
	smallWrite = 512     // bytes that a session counts for a small write, about
	minShare   = 2 << 10 // bytes that a session may always have in flight, besides one more write
	minShares  = 4 << 10 // the same of all sessions together

	largeWrite = 16 << 10 // bytes of a write of which a limited pipeline has only one in flight

	sharePeriod  = time.Second // between two notices to the other members
	sharePeriods = 3           // without a single write, after which pipelines run at full speed again
)

// Share divides the write path between the clients that pipeline writes and those that send one at a time.
//
// A write waits for the log entry before its own, and then for all other writes in its own. So a client with a thousand
// writes in flight makes every other client ten times as slow, in whatever order the server takes them. Only small entries
// help. While single writes arrive, the sessions that pipeline may therefore have only as much in flight as a rate
// gives in the time of the fastest write, and they divide that equally. A slow disk or a distant leader thus allows more.
//
// A member that answers a single write beside a pipeline tells the other members, because the pipeline may be there.
type Share struct {
	rate   float64 // bytes a second that sessions may pipeline beside single writes; 0: no limit
	peers  question.Transport
	others func() []string // returns the ids of the other members

	active      atomic.Bool
	here, there atomic.Bool   // a single write was answered in this period, by this member or by another
	wake        chan struct{} // of capacity one: run has work
	bytes       atomic.Int64  // that the sessions divide
	sessions    atomic.Int64  // that pipeline now
	fastest     atomic.Int64  // time.Duration of the fastest write of this period

	crowded time.Duration // by session.Elapsed, when writes of a pipeline were last applied; the lock of the state guards it
}

// NewShare returns a share for a rate of small writes a second. With 0 it never limits the sessions of this member.
func NewShare(rate int, peers question.Transport, others func() []string) *Share {
	s := &Share{rate: float64(rate) * smallWrite, peers: peers, others: others, wake: make(chan struct{}, 1), crowded: math.MinInt64}
	s.bytes.Store(minShares)
	s.fastest.Store(math.MaxInt64)
	return s
}

// Active reports whether pipelines are limited now.
func (s *Share) Active() bool { return s.active.Load() && s.rate > 0 }

// allows reports whether a session with so many bytes in flight may add a write.
func (s *Share) allows(inFlight int) bool {
	return !s.Active() || int64(inFlight)*max(s.sessions.Load(), 1) < s.bytes.Load()
}

// count counts a session that begins or ends to pipeline.
func (s *Share) count(begins bool) {
	if begins {
		s.sessions.Add(1)
	} else {
		s.sessions.Add(-1)
	}
}

// Applying takes note of the records of an entry, which has arrived at a time of session.Elapsed. Two writes of one
// session in a row come from a pipeline, and a large one may. The caller holds the state.
func (s *Share) Applying(records []txn.Txn, arrived time.Duration) {
	for i := range records {
		if t := &records[i]; t.Kind == txn.Write && (i > 0 && t.Session == records[i-1].Session || t.Op.Size() >= largeWrite) {
			s.crowded = arrived
			return
		}
	}
}

// written takes note of a write that was applied. The caller holds the state.
func (s *Share) written(took time.Duration, single bool) {
	if int64(took) < s.fastest.Load() {
		s.fastest.Store(int64(took))
	}
	if single && !s.here.Load() && s.crowded >= session.Elapsed()-took {
		s.begin(&s.here)
	}
}

// Answer takes question.SingleWrites, with which another member says that it has single writes.
func (s *Share) Answer(context.Context, []byte) ([]byte, error) {
	s.begin(&s.there)
	return nil, nil
}

func (s *Share) begin(reason *atomic.Bool) {
	reason.Store(true)
	s.active.Store(true)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run sizes the share and tells the other members, once in a period while there are single writes. It ends with ctx.
func (s *Share) run(ctx context.Context) {
	var telling sync.WaitGroup // each notice ends within question.Timeout
	defer telling.Wait()
	for quiet := sharePeriods; ; quiet++ {
		wake, period := s.wake, (<-chan time.Time)(nil)
		if quiet < sharePeriods {
			wake, period = nil, time.After(sharePeriod)
		}
		s.active.Store(quiet < sharePeriods)
		select {
		case <-wake:
		case <-period:
		case <-ctx.Done():
			return
		}
		if fastest := time.Duration(s.fastest.Swap(math.MaxInt64)); fastest < math.MaxInt64 {
			s.bytes.Store(max(int64(fastest.Seconds()*s.rate), minShares))
		}
		if s.there.Swap(false) {
			quiet = -1
		}
		if s.here.Swap(false) {
			quiet = -1
			for _, member := range s.others() {
				telling.Go(func() { _, _ = question.Ask(ctx, s.peers, member, question.SingleWrites, nil) }) // the next one follows soon
			}
		}
	}
}
