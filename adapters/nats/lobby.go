package nats

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/hold"
	"github.com/grove-coordination/grove/sdk"
)

// statusTimeout is how long the login of the first client waits for the zxid. Clients give up after 2 s.
const statusTimeout = 500 * time.Millisecond

// lobby notes the first client of the embedded server, and holds the JetStream requests until there is a stream. It outlives
// the restarts of that server, and implements [cluster.Lobby].
type lobby struct {
	*hold.Holder
	host sdk.Host
	used chan struct{} // closed when the server must no longer rest
	use  func()        // closes it
	turn sync.RWMutex  // see backlog.Config.Turn

	mu       sync.Mutex     // guards the fields below
	first    *cluster.Login // nil before the first client, and after Release
	released bool
}

func newLobby(host sdk.Host) *lobby {
	l := &lobby{host: host, used: make(chan struct{})}
	l.use = sync.OnceFunc(func() { close(l.used) })
	return l
}

// arrive notes a client. The changes after the first one's login are published, so that plain subscribers hear them.
func (l *lobby) arrive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil || l.released {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	now := time.Now()
	status, err := l.host.Status(ctx)
	l.first = &cluster.Login{Zxid: status.Zxid, Time: now, Behind: err != nil || !status.Serving}
	l.use()
}

// isResting reports whether no member has had a client.
func (l *lobby) isResting() bool {
	select {
	case <-l.used:
		return false
	default:
		return true
	}
}

// FirstLogin implements cluster.Lobby.
func (l *lobby) FirstLogin() *cluster.Login {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first
}

// Release implements cluster.Lobby.
func (l *lobby) Release(ctx context.Context) error {
	if err := l.Holder.Release(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first, l.released = nil, true
	return nil
}
