// Package backpressure slows down writes when a reader of the change log, such as the NATS publisher, would otherwise miss
// changes.
//
// While such a reader is far behind, its server issues a permit every few milliseconds, to itself and to the other members.
// A permit says how many more bytes the change log may get. When they are used up, each member holds back the writes that
// the reader would receive, until the next permit. It never holds back reads, pings or other writes. Permits expire, and a
// reader that has stalled gets none, so a failure never stops writes.
//
// Writes that are already admitted can still push unread changes out of the change log. The reader then finds them in the
// files of package changelog. Without files, its server retains them; see feed.Window.Retain. Nothing here is replicated.
package backpressure

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// interval is the time between two permits for one reader.
	interval = 25 * time.Millisecond
	// extraRetained is how many bytes a server retains beyond the size of the change log itself.
	extraRetained = 32 << 20
)

// Config connects a Service to its server.
type Config struct {
	ID        string // of the server
	Peers     question.Transport
	Store     *store.Store
	Files     *changelog.Log
	FeedBytes int64 // the size limit of the change log; 0 turns the service off
}

// Service watches the readers of one server, and holds back the writes of its clients. Many goroutines may use it at once.
type Service struct {
	cfg  Config
	gate gate
	wake chan struct{} // of capacity one: Run has work
	held atomic.Int64

	mu      sync.Mutex // guards the fields below and those of the readers; taken after the lock of the state
	readers []*Reader
	lastID  int
}

// New returns a service. The caller runs Run, and calls BeforeBatch and AfterBatch.
func New(cfg Config) *Service { return &Service{cfg: cfg, wake: make(chan struct{}, 1)} }

// Add registers a reader that has read up to want.From. The caller must close it.
func (s *Service) Add(want sdk.Following) *Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	r := &Reader{service: s, name: fmt.Sprintf("%s/%d", s.cfg.ID, s.lastID), paths: want.Paths, kinds: want.Kinds, seen: want.From}
	r.position.Store(want.From)
	if s.cfg.FeedBytes > 0 {
		s.readers = append(s.readers, r)
	}
	return r
}

// threshold is the number of unread bytes above which writes wait.
func (s *Service) threshold() int64 { return s.cfg.FeedBytes / 2 }

// BeforeBatch makes the change log retain what its files lack, or without files what the slowest reader has not read. The
// caller holds the write lock of the state.
func (s *Service) BeforeBatch(log *feed.Window) {
	if position, ok := s.slowest(); ok || s.cfg.Files.On() {
		log.Retain(s.cfg.Files.Needs(log, position), s.cfg.FeedBytes+extraRetained)
	} else {
		log.Retain(0, 0)
	}
}

// AfterBatch closes the gate if the batch has used up a permit, and notices a reader that falls behind. The caller holds the
// lock of the state.
func (s *Service) AfterBatch(log *feed.Window) {
	s.gate.check(log)
	if position, ok := s.slowest(); ok && log.BytesAfter(position) > s.threshold()/2 {
		s.signal()
	}
}

// slowest returns the position of the reader that is furthest behind, if there is a reader.
func (s *Service) slowest() (position int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	position = math.MaxInt64
	for _, r := range s.readers {
		position = min(position, r.position.Load())
	}
	return position, len(s.readers) > 0
}

func (s *Service) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Holds reports whether a write has to wait. The call is cheap while no write does.
func (s *Service) Holds(op *sdk.Op) bool { return s.gate.holding(op) != nil }

// Wait returns when a write may continue, or when ctx ends.
func (s *Service) Wait(ctx context.Context, op *sdk.Op) {
	if opened := s.gate.holding(op); opened != nil {
		s.held.Add(1)
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
}

// Held returns how many writes have had to wait.
func (s *Service) Held() int64 { return s.held.Load() }

// Answer answers question.Permit.
func (s *Service) Answer(_ context.Context, body []byte) ([]byte, error) {
	return nil, s.Receive(body, time.Now())
}

// Receive takes the permit of another member.
func (s *Service) Receive(body []byte, arrived time.Time) error {
	var p permit
	if err := json.Unmarshal(body, &p); err != nil {
		return err
	}
	expires := arrived.Add(question.Scale(s.cfg.Peers, permitLifetime)) // the next permit comes a round trip later
	s.cfg.Store.View(func(state *fsm.State) { s.gate.grant(p, state.Feed, expires) })
	s.signal()
	return nil
}

// Run issues permits and lets them expire, until ctx ends. It sleeps while no reader in the cluster is behind.
func (s *Service) Run(ctx context.Context) {
	sender := newSender(s.cfg)
	defer sender.wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		for busy := true; busy && ctx.Err() == nil; {
			var permits []permit
			permits, busy = s.tick(time.Now())
			sender.send(ctx, permits)
			select {
			case <-ctx.Done():
			case <-time.After(interval):
			}
		}
	}
}

// tick issues the permits of the readers that are behind, and reports whether the next tick will have work.
func (s *Service) tick(now time.Time) (permits []permit, busy bool) {
	s.cfg.Store.Update(func(m *fsm.Machine) {
		s.BeforeBatch(m.Feed) // frees what has been read, even if no write follows
		s.mu.Lock()
		defer s.mu.Unlock()
		bytesAfter := func(zxid int64) int64 { return s.cfg.Files.BytesBefore(m.Feed, zxid) + m.Feed.BytesAfter(zxid) }
		for _, r := range s.readers {
			p, behind := r.assess(m.Feed.Last(), bytesAfter, s.threshold(), now)
			if busy = busy || behind; p != nil {
				permits = append(permits, *p)
				s.gate.grant(*p, m.Feed, now.Add(permitLifetime))
			}
		}
		busy = s.gate.expire(m.Feed, now) || busy
	})
	return permits, busy
}
