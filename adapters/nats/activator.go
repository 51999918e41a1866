package nats

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/hold"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// statusTimeout is how long the login of the first client waits for the zxid. Clients give up after 2 s.
const statusTimeout = 500 * time.Millisecond

// activator notes what the clients of the embedded server need, and holds their JetStream requests until there is the
// shared stream. It outlives the restarts of the server, and implements [cluster.Activator].
type activator struct {
	*hold.Holder
	host   sdk.Host
	ledger *leader.Ledger
	turn   sync.RWMutex // see backlog.Config.Turn

	visited  latch // a client has logged in
	expected latch // a client without an account has logged in at any member
	used     latch // JetStream must run
	needed   latch // the shared stream must no longer rest
	released latch // the clients reach that stream; it changes under mu

	opened  atomic.Pointer[time.Time] // the time of the last reset
	lastUse atomic.Pointer[time.Time] // of the last call of use or reset

	sentMu sync.Mutex // guards sent; it is taken after mu, whose holder may wait for the Grove server
	sent   message.Position

	mu    sync.Mutex     // guards first
	first *cluster.Login // nil before the first client without an account, and after Release
}

func newActivator(host sdk.Host, ledger *leader.Ledger) *activator {
	l := &activator{host: host, ledger: ledger}
	l.reset()
	return l
}

// reset forgets all clients. The embedded server must not be running.
func (l *activator) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, each := range []*latch{&l.visited, &l.expected, &l.used, &l.needed, &l.released} {
		each.clear()
	}
	l.opened.Store(new(time.Now()))
	l.lastUse.Store(new(time.Now()))
	l.first = nil
	l.sentMu.Lock()
	defer l.sentMu.Unlock()
	l.sent = message.Position{}
}

// logIn notes a client. One with an account gets its changes from package views.
func (l *activator) logIn(hasAccount bool) {
	l.visited.set()
	if !hasAccount {
		l.arrive()
	}
}

// arrive notes a client without an account. Plain subscribers hear the changes after the first such login.
func (l *activator) arrive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil || l.released.isSet() {
		return
	}
	now := time.Now()
	status, err := l.status()
	l.first = &cluster.Login{Zxid: status.Zxid, Time: now, Behind: err != nil || !status.Serving, Limit: math.MaxInt64}
	l.expected.set()
}

// use notes that JetStream is needed.
func (l *activator) use() {
	l.lastUse.Store(new(time.Now()))
	l.used.set()
}

// ExpectSubscribers implements cluster.Activator.
func (l *activator) ExpectSubscribers() { l.expected.set() }

// request notes a client's request for the shared stream, and wakes that. The fill ends before the first request.
func (l *activator) request() {
	l.arrive()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil && l.first.Limit == math.MaxInt64 {
		first, sent := *l.first, l.Sent()
		status, _ := l.status() // without one, the changes that were sent are known to be earlier
		first.Limit = max(status.Zxid, sent.ResumeAfter())
		l.first = &first
	}
	l.WakeStream()
	l.use()
}

func (l *activator) status() (sdk.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return l.host.Status(ctx)
}

// WakeStream implements cluster.Activator.
func (l *activator) WakeStream() {
	l.needed.set()
	l.used.set()
}

// StreamRests implements cluster.Activator.
func (l *activator) StreamRests() bool { return !l.needed.isSet() }

// Sent implements cluster.Activator.
func (l *activator) Sent() message.Position {
	l.sentMu.Lock()
	defer l.sentMu.Unlock()
	return l.sent
}

// NoteSent implements cluster.Activator.
func (l *activator) NoteSent(at message.Position) {
	l.sentMu.Lock()
	defer l.sentMu.Unlock()
	if l.sent.Before(at) {
		l.sent = at
		l.ledger.NoteDirect(at)
	}
}

// FirstLogin implements cluster.Activator.
func (l *activator) FirstLogin() *cluster.Login {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first.Advance(l.Sent())
}

// Release implements cluster.Activator.
func (l *activator) Release(ctx context.Context) error {
	if err := l.Holder.Release(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = nil
	l.released.set()
	return nil
}

// latch is a flag for which goroutines can wait. It must be cleared before its first use.
type latch struct{ state atomic.Pointer[latchState] }

type latchState struct {
	done  chan struct{}
	close func()
}

func (l *latch) clear() {
	done := make(chan struct{})
	l.state.Store(&latchState{done, sync.OnceFunc(func() { close(done) })})
}

func (l *latch) set() { l.state.Load().close() }

// wait returns a channel that is closed when the flag is set.
func (l *latch) wait() <-chan struct{} { return l.state.Load().done }

func (l *latch) isSet() bool {
	select {
	case <-l.wait():
		return true
	default:
		return false
	}
}
