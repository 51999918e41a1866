package failover

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica"
)

// checkInterval is how often the sender looks at a hold that goes on.
const checkInterval = 50 * time.Millisecond

// Config connects a Sender to its member.
type Config struct {
	Propose func(record []byte) error // passes a record to the log
	NewMark func() []byte             // returns a unique record that has no effect
	Timeout time.Duration             // after which a hold ends that sees neither a leader nor a new term
	Term    func() uint64             // returns the term of the log

	// The sender calls these one at a time, and only while the member has no leader.
	Unwell  func() bool // reports whether the member could not serve under a new leader either
	Waiting func()      // sends the clients away that cannot wait longer
	GiveUp  func()      // stops serving, and sends all clients away
}

// Sender passes the records of a member to the log, and proposes those again that a broken route has lost.
type Sender struct {
	cfg     Config
	changed chan struct{} // of capacity one: Run has something to do

	changing sync.Mutex // is held while the member gets a leader, waits for one or gives up; taken before the state
	term     uint64     // at the last look; changing guards it

	mu      sync.Mutex // guards all below, and is held while a record goes to the log; taken after the state and a session
	records records
	routed  bool  // the member has a leader. Only the holder of changing sets it
	hold    *hold // nil: records pass
}

// hold is one period in which new records wait.
type hold struct {
	over    chan struct{}
	began   time.Time
	planned bool // a handover has begun it
	resumes bool // the member has had a new route
}

// NewSender returns the sender of a member that has no leader yet. It needs a goroutine in Run.
func NewSender(cfg Config) *Sender { return &Sender{cfg: cfg, changed: make(chan struct{}, 1)} }

// Propose passes a record to the log. During a hold it returns a channel instead, which is closed when the caller should try
// again. The caller must not change a record that was taken. Once abandoned is closed, the record is not proposed again.
func (s *Sender) Propose(record []byte, abandoned <-chan struct{}) (over <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hold != nil {
		return s.hold.over, nil
	}
	err = s.cfg.Propose(record)
	switch {
	case err == nil:
		s.records.add(record, abandoned)
	case errors.Is(err, replica.ErrNoLeader) && s.routed: // LeaderLost follows
		return s.begin().over, nil
	}
	return nil, err
}

// Applying takes the records of an entry, before the member applies them.
func (s *Sender) Applying(entry [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records.applying(entry)
	if s.hold != nil {
		s.wake()
	}
}

// Forget drops all records, because their outcomes are unknown. The caller then fails the requests that wait for them.
func (s *Sender) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = records{}
}

// LeaderLost begins a hold.
func (s *Sender) LeaderLost() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routed = false
	s.records.routeBroke()
	h := s.begin()
	if !h.resumes { // the first loss: a handover's wait for the writes takes nothing from the election's time
		h.began = time.Now()
	}
}

// LeaderFound lets the sender use the new route. It calls none of the functions for a member without a leader afterwards.
func (s *Sender) LeaderFound() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routed = true
	if s.hold != nil {
		s.hold.resumes = true
		s.resume()
	}
}

// HandsOver reports whether a planned change of the leader is under way.
func (s *Sender) HandsOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hold != nil && s.hold.planned
}

// Run ends the holds, until ctx ends.
func (s *Sender) Run(ctx context.Context) {
	for {
		var again <-chan time.Time
		holds := s.advance()
		if holds {
			again = time.After(checkInterval)
		}
		select {
		case <-s.changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// Close gives up. The member calls it when it has closed its log.
func (s *Sender) Close() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.giveUp()
}

// advance takes the next step of the hold, and reports whether there was a hold.
func (s *Sender) advance() bool {
	s.changing.Lock()
	defer s.changing.Unlock()
	before := s.term
	s.term = s.cfg.Term()
	s.mu.Lock()
	h := s.hold
	if h != nil && s.term > before { // only a majority begins a term, so this member is not cut off, and no other is better
		h.began = time.Now()
	}
	late := h != nil && time.Since(h.began) >= s.cfg.Timeout
	if h != nil && s.routed && (h.resumes || late) { // late: the leader has neither handed over nor called that off
		s.resume()
	}
	s.mu.Unlock()
	switch {
	case h == nil || s.routed:
	case late || s.cfg.Unwell():
		s.giveUp()
	default:
		s.cfg.Waiting()
	}
	return h != nil
}

// giveUp sends the clients away, and only then lets their records pass. The caller holds changing.
func (s *Sender) giveUp() {
	s.cfg.GiveUp()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = records{}
	s.release()
}

// begin returns the hold, which it starts if there is none. The caller holds mu, as for the methods below.
func (s *Sender) begin() *hold {
	if s.hold == nil {
		s.hold = &hold{over: make(chan struct{}), began: time.Now()}
	}
	s.wake()
	return s.hold
}

// resume ends the hold as soon as no record is in doubt or lost.
func (s *Sender) resume() {
	done := s.records.recover(s.cfg.Propose, s.cfg.NewMark)
	if done {
		s.release()
	}
}

// release lets records pass again.
func (s *Sender) release() {
	if s.hold != nil {
		close(s.hold.over)
		s.hold = nil
	}
}

func (s *Sender) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}
