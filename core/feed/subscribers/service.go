package subscribers

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// recordTimeout limits the wait until this member has applied a record.
const recordTimeout = 10 * time.Second

// Config connects a Service to its member.
type Config struct {
	ID      string
	Store   *store.Store
	Changes *changelog.Log
	Unread  *unread.Keeper
	Now     func() time.Time

	Propose    func(context.Context, txn.Txn) error
	NotServing func() error // returns why the member can propose nothing
	Outage     *sdk.OutageSignal

	// LoginsChanged returns a channel that is closed when a login may have ended.
	LoginsChanged func() <-chan struct{}
}

// Client is the sender of a request.
type Client struct {
	Frontend string
	// Login returns the client's complete identities, or sdk.ErrRevoked. Its caller holds the state. It is nil for a client
	// without an account.
	Login func(*fsm.State) ([]sdk.Identity, error)
}

// reader describes what the client may read. The caller holds the state.
func (c Client) reader(s *fsm.State) (accounts.Reader, error) {
	if c.Login == nil {
		return accounts.Reader{}, nil
	}
	who, err := c.Login(s)
	if err != nil {
		return accounts.Reader{}, err
	}
	reader, found := accounts.ReaderOf(s.Accounts, who)
	if !found {
		return reader, fmt.Errorf("%w: a subscription needs the login of an account, or no login", sdk.CodeNoAuth)
	}
	return reader, nil
}

// Service answers requests. Many goroutines may use it at once.
type Service struct {
	cfg Config

	mu      sync.Mutex // guards all below, and the fields of each local
	locals  map[int64]*local
	waiting map[uint64]chan subscriptions.Outcome // by the number of the record; each has the capacity one
	number  uint64                                // of the last record; begins with the clock, for the log may hold those of an earlier run
}

// local holds what this member knows of a subscription beside the state.
type local struct {
	changed  chan struct{} // is closed at the next change; nil while no request waits
	turn     chan struct{} // has a token while a worker of a pool looks for changes
	pipeline *pipeline
	linger   time.Time // until which changes collect for the next page
	passed   time.Time // when a record has last moved the offset past changes that the subscriber does not get
	backlog  backlog
}

// New returns a service.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, locals: map[int64]*local{}, waiting: map[uint64]chan subscriptions.Outcome{}, number: uint64(time.Now().UnixNano()),
	}
}

// withLocal calls use with what the member knows of a subscription.
func (s *Service) withLocal(id int64, use func(*local)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.locals[id]
	if l == nil {
		l = &local{turn: make(chan struct{}, 1)}
		s.locals[id] = l
	}
	use(l)
}

// watch returns a channel that is closed when a subscription changes. The caller holds the state.
func (s *Service) watch(id int64) (changed chan struct{}) {
	s.withLocal(id, func(l *local) {
		if l.changed == nil {
			l.changed = make(chan struct{})
		}
		changed = l.changed
	})
	return changed
}

// Changed wakes the requests that wait for a subscription. The caller holds the state.
func (s *Service) Changed(state *fsm.State, id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.locals[id]; l != nil && l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
	if state.Subscriptions.Get(id) == nil {
		delete(s.locals, id)
	}
}

// Applied gives a record of this member its outcome. The caller holds the state.
func (s *Service) Applied(record *txn.Txn, outcome *subscriptions.Outcome) {
	if record.Origin != s.cfg.ID {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if result := s.waiting[record.Request]; result != nil {
		delete(s.waiting, record.Request)
		result <- *outcome
	}
}

var errUnconfirmed = fmt.Errorf("%w: the cluster has not confirmed the request: send it again", sdk.ErrNotServing)

// Reset wakes all requests, because another state has replaced the one that they know. The caller holds the state.
func (s *Service) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, result := range s.waiting {
		result <- subscriptions.Outcome{Err: errUnconfirmed}
	}
	for _, l := range s.locals {
		if l.changed != nil {
			close(l.changed)
		}
	}
	clear(s.waiting)
	clear(s.locals)
}

var errLevel = fmt.Errorf("%w: subscriptions need feature level %d, which 'grove member upgrade' turns on", sdk.ErrNotServing, feature.Subscriptions)

// propose puts a command into the log, and waits until this member has applied it. Unless onProposed is nil, propose calls
// it once later records will follow the command.
func (s *Service) propose(ctx context.Context, command *subscriptions.Command, onProposed func()) (subscriptions.Outcome, error) {
	_, outageChanged := s.cfg.Outage.Current()
	if err := s.cfg.NotServing(); err != nil {
		return subscriptions.Outcome{}, err
	}
	if !s.cfg.Store.Level().Has(feature.Subscriptions) {
		return subscriptions.Outcome{}, errLevel
	}
	result := make(chan subscriptions.Outcome, 1)
	s.mu.Lock()
	s.number++
	number := s.number
	s.waiting[number] = result
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiting, number)
	}()

	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if s.cfg.Propose(ctx, txn.Txn{Kind: txn.Subscribe, Request: number, Command: command.Encode()}) == nil {
		if onProposed != nil {
			onProposed()
		}
		select {
		case outcome := <-result:
			return outcome, outcome.Err
		case <-outageChanged:
		case <-ctx.Done():
		}
	}
	return subscriptions.Outcome{}, errUnconfirmed
}
