package session

import (
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Stopwatch finds requests that take long. All sessions of a node can share one.
type Stopwatch struct {
	Limit  time.Duration // a request is slow from then on
	Report func(*Slow)   // called without a lock, for each slow request

	// Of the entry of the log that is being applied. The caller holds the state to change them.
	Index   uint64
	Arrived time.Duration // by Elapsed
}

// Slow is a request that took long, and where the time went.
type Slow struct {
	Session int64
	Who     []sdk.Identity
	Kind    sdk.OpKind
	Path    string // the first one of a multi
	Index   uint64 // of its entry in the log; 0: it was not applied while its client was there

	Queue time.Duration // behind earlier writes of the session; of a write also for validators and a full log
	Log   time.Duration // until it was committed, and came back to this node
	Apply time.Duration // until it was applied, with all that came in the same entry
	State time.Duration // of a read: until the node had applied what was committed
	Read  time.Duration // of a read: for making the reply
	Reply time.Duration // until the frontend took the reply
	Given bool          // it has taken it

	cookie uint64
	done   time.Duration // by Elapsed, when it was applied
}

// Total is the time from the request to the reply.
func (w *Slow) Total() time.Duration { return w.Queue + w.Log + w.Apply + w.State + w.Read + w.Reply }

var start = time.Now()

// Elapsed is a clock that nobody can set.
func Elapsed() time.Duration { return time.Since(start) }

// Time has the requests of the session timed. It is called before the first one.
func (s *Served) Time(by *Stopwatch) { s.timer.stopwatch = by }

// timer finds the slow requests of one session. Served.mu guards it.
type timer struct {
	stopwatch *Stopwatch // nil: requests are not timed
	session   int64
	slow      []*Slow // requests that took long, whose replies are in the outbox
}

// stamp is the time now, if requests are timed.
func (t *timer) stamp() time.Duration {
	if t.stopwatch == nil {
		return 0
	}
	return Elapsed()
}

// applied looks at a write that was just applied. The caller holds the state.
func (t *timer) applied(p *pending, now time.Duration) {
	if t.stopwatch == nil || now-p.came < t.stopwatch.Limit {
		return
	}
	w := t.slowWrite(p)
	w.Index, w.done = t.stopwatch.Index, now
	arrived := max(p.sent, t.stopwatch.Arrived)
	w.Queue, w.Log, w.Apply = p.sent-p.came, arrived-p.sent, now-arrived
	t.slow = append(t.slow, w)
}

func (t *timer) slowWrite(p *pending) *Slow {
	w := &Slow{Session: t.session, Who: p.who, Kind: p.kind, cookie: p.cookie}
	if write, err := txn.Decode(p.record); err == nil {
		if w.Path = write.Op.Path; len(write.Op.Ops) > 0 {
			w.Path = write.Op.Ops[0].Path
		}
		w.Path = strings.Clone(w.Path)
	}
	return w
}

// taken returns the slow requests whose replies are among the messages that the frontend has taken.
func (t *timer) taken(messages []sdk.Message) (done []*Slow) {
	if len(t.slow) == 0 {
		return nil
	}
	now := Elapsed()
	t.slow = slices.DeleteFunc(t.slow, func(w *Slow) bool {
		given := slices.ContainsFunc(messages, func(m sdk.Message) bool { return m.Event == nil && m.Cookie == w.cookie })
		if given {
			w.Reply, w.Given = now-w.done, true
			done = append(done, w)
		}
		return given
	})
	return done
}

// end returns the slow requests whose replies nobody takes any more, and the first write that is not applied, if it has
// waited long: a client that gives up may be the only sign of it.
func (t *timer) end(waiting *queue) []*Slow {
	if t.stopwatch == nil {
		return nil
	}
	now, left := Elapsed(), t.slow
	t.slow = nil
	for _, w := range left {
		w.Reply = now - w.done
	}
	for p := range waiting.all() {
		if p.state != proposed && p.state != unjudged {
			continue
		}
		if now-p.came >= t.stopwatch.Limit {
			w := t.slowWrite(p)
			w.Queue = now - p.came
			if p.state == proposed {
				w.Queue, w.Log = p.sent-p.came, now-p.sent
			}
			left = append(left, w)
		}
		break
	}
	return left
}

// report passes slow requests on. The caller holds no lock.
func (t *timer) report(list []*Slow) {
	for _, w := range list {
		t.stopwatch.Report(w)
	}
}
