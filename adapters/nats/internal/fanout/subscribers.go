package fanout

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	maxListed    = 20_000                // subscriptions; with more, each feed wants all changes
	listingPause = 10 * time.Microsecond // for each listed subscription, until the next listing
	awakeRefresh = time.Second           // after which a feed that is awake checks the subscriptions
)

// Subscriptions tells which changes the clients of a NATS server subscribe to.
type Subscriptions interface {
	// Version returns a number that grows whenever a subscription begins or ends, and how many there are.
	Version() (version uint64, count int, err error)
	// List returns the subjects of the subscriptions, by the name of their NATS account.
	List() (map[string][]string, error)
}

// Subscribers keeps the subtrees of feeds equal to those that NATS accounts subscribe to. Many goroutines use it at once.
type Subscribers struct {
	hub           *Hub
	subscriptions Subscriptions
	format        message.Format
	checked       atomic.Pointer[time.Time] // when refresh was last called

	mu       sync.Mutex       // guards the fields below; it is taken before Hub.mu
	accounts map[*Feed]string // of the open feeds
	subjects map[string][]string
	unknown  bool      // the last listing has failed, or was too long
	version  uint64    // of subjects
	next     time.Time // of the earliest next listing
}

// NewSubscribers returns the subscribers of one NATS server, whose subjects have some format.
func NewSubscribers(hub *Hub, subscriptions Subscriptions, format message.Format) *Subscribers {
	s := &Subscribers{hub: hub, subscriptions: subscriptions, format: format, accounts: map[*Feed]string{}}
	s.checked.Store(new(time.Time))
	return s
}

// Follow is like [Hub.Follow], but the subscriptions of a NATS account replace Reader.Roots.
func (s *Subscribers) Follow(ctx context.Context, account string, r Reader) (sdk.Feed, error) {
	f, err := s.hub.Follow(ctx, r)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.subscribers, s.accounts[f] = s, account
	f.setRoots(s.rootsOf(account))
	return subscribedFeed{f}, nil
}

// Roots returns the subtrees that an account subscribes to now.
func (s *Subscribers) Roots(ctx context.Context, account string) []string {
	s.refresh(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rootsOf(account)
}

// rootsOf returns the subtrees that an account wants. The caller holds mu.
func (s *Subscribers) rootsOf(account string) []string {
	if s.unknown {
		return []string{"/"}
	}
	return RootsOf(s.format, s.subjects[account]...)
}

// refresh gives each feed the subtrees of the present subscriptions, unless ctx ends. It pauses between two listings, so
// that a client that keeps subscribing takes only a part of a processor.
func (s *Subscribers) refresh(ctx context.Context) {
	s.checked.Store(new(time.Now()))
	version, count, err := s.subscriptions.Version()
	s.mu.Lock()
	current, pause := err == nil && !s.unknown && version <= s.version, time.Until(s.next)
	s.mu.Unlock()
	if current || pause > 0 && !sleep.For(ctx, pause) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before, wasUnknown := s.subjects, s.unknown
	if err == nil && count <= maxListed {
		s.subjects, err = s.subscriptions.List()
		s.next = time.Now().Add(time.Duration(count) * listingPause)
	}
	s.version, s.unknown = version, err != nil || count > maxListed
	for f, account := range s.accounts {
		if s.unknown != wasUnknown || !slices.Equal(s.subjects[account], before[account]) {
			f.setRoots(s.rootsOf(account))
		}
	}
}

// subscribedFeed is a feed of [Subscribers].
type subscribedFeed struct{ *Feed }

// Next implements sdk.Feed. While no feed sleeps, the hub does not notice that a subscription has ended, so Next checks.
func (f subscribedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	if f.sleeper == nil && time.Since(*f.subscribers.checked.Load()) >= awakeRefresh {
		f.subscribers.refresh(ctx)
	}
	return f.Feed.Next(ctx, dst)
}

// Close implements sdk.Feed.
func (f subscribedFeed) Close() error {
	f.subscribers.mu.Lock()
	delete(f.subscribers.accounts, f.Feed)
	f.subscribers.mu.Unlock()
	return f.Feed.Close()
}
