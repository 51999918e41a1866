package nats

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/hold"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// statusTimeout is how long the login of the first client waits for the zxid. Clients give up after 2 s.
const statusTimeout = 500 * time.Millisecond

// activator notes the first client of the embedded server and the first use of the shared stream, and holds the JetStream
// requests until there is that stream. It outlives the restarts of the server, and implements [cluster.Activator].
type activator struct {
	*hold.Holder
	host sdk.Host
	used chan struct{} // closed when the server must no longer rest
	use  func()        // closes it
	turn sync.RWMutex  // see backlog.Config.Turn

	opened time.Time
	ledger *leader.Ledger
	needed chan struct{} // closed when the shared stream must no longer rest
	need   func()        // closes it

	sentMu sync.Mutex // guards sent; it is taken after mu, whose holder may wait for the Grove server
	sent   message.Position

	mu       sync.Mutex     // guards the fields below
	first    *cluster.Login // nil before the first client, and after Release
	released chan struct{}  // closed by the first Release; a receiver needs no lock
}

func newActivator(host sdk.Host, ledger *leader.Ledger) *activator {
	l := &activator{host: host, used: make(chan struct{}), opened: time.Now(), ledger: ledger, needed: make(chan struct{})}
	l.released = make(chan struct{})
	l.need = sync.OnceFunc(func() { close(l.needed) })
	l.use = sync.OnceFunc(func() { close(l.used) })
	return l
}

// arrive notes a client. Plain subscribers hear the changes after the first client's login.
func (l *activator) arrive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil || !isOpen(l.released) {
		return
	}
	now := time.Now()
	status, err := l.status()
	l.first = &cluster.Login{Zxid: status.Zxid, Time: now, Behind: err != nil || !status.Serving, Limit: math.MaxInt64}
	l.use()
}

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
}

func (l *activator) status() (sdk.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return l.host.Status(ctx)
}

// WakeStream implements cluster.Activator.
func (l *activator) WakeStream() {
	l.need()
	l.use()
}

// StreamRests implements cluster.Activator.
func (l *activator) StreamRests() bool { return isOpen(l.needed) }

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

// isResting reports whether no member has had a client.
func (l *activator) isResting() bool { return isOpen(l.used) }

func isOpen(c <-chan struct{}) bool {
	select {
	case <-c:
		return false
	default:
		return true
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
	if isOpen(l.released) {
		close(l.released)
	}
	return nil
}
