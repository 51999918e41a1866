package natsmirror

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const pingTime = 3 * time.Second // between two pings of a connection

// links has the link of each connection that a copy or a subscription uses.
var links = struct {
	sync.Mutex
	of map[*nats.Conn]*link
}{of: map[*nats.Conn]*link{}}

// link watches a connection for all its copies and subscriptions. It tells them when the connection breaks or returns, and
// leaves a member that hangs.
type link struct {
	conn   *nats.Conn
	period atomic.Pointer[period]
	users  int // guarded by links
	stop   context.CancelFunc
	done   sync.WaitGroup
}

// period is a time in which a connection stays at one server, or has none.
type period struct {
	connected  bool
	reconnects uint64
	life       context.Context
	end        context.CancelFunc
}

// linkOf returns the link of a connection. The caller must release it.
func linkOf(conn *nats.Conn) *link {
	statuses := conn.StatusChanged() // outside the lock, because it waits while nats.go dials
	first := periodOf(conn)
	links.Lock()
	l, exists := links.of[conn]
	if !exists {
		ctx, stop := context.WithCancel(context.Background())
		l = &link{conn: conn, stop: stop}
		l.period.Store(first)
		l.done.Go(func() { l.watch(ctx, statuses) })
		links.of[conn] = l
	}
	l.users++
	links.Unlock()
	if exists {
		conn.RemoveStatusListener(statuses)
	}
	return l
}

// release ends the link's goroutine if the caller is its last user.
func (l *link) release() {
	links.Lock()
	l.users--
	last := l.users == 0
	if last {
		delete(links.of, l.conn)
	}
	links.Unlock()
	if last {
		l.stop()
		l.done.Wait()
	}
}

func periodOf(conn *nats.Conn) *period {
	life, end := context.WithCancel(context.Background())
	return &period{connected: conn.IsConnected(), reconnects: conn.Stats().Reconnects, life: life, end: end}
}

func (l *link) watch(ctx context.Context, statuses chan nats.Status) {
	defer l.conn.RemoveStatusListener(statuses)
	pings := time.NewTicker(pingTime)
	defer pings.Stop()
	if o := &l.conn.Opts; !o.AllowReconnect || o.PingInterval > 0 && o.PingInterval*time.Duration(o.MaxPingsOut) <= timeout {
		pings.Stop() // nats.go cannot leave the member, or notices the hang by itself
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-pings.C:
			l.leaveIfHung(ctx)
		case <-statuses:
			if now, last := periodOf(l.conn), l.period.Load(); now.connected != last.connected || now.reconnects != last.reconnects {
				l.period.Store(now)
				last.end()
			}
		}
	}
}

// leaveIfHung makes the connection move to another member unless its member answers a ping.
func (l *link) leaveIfHung(ctx context.Context) {
	if !l.conn.IsConnected() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if errors.Is(l.conn.FlushWithContext(ctx), context.DeadlineExceeded) && l.conn.IsConnected() {
		_ = l.conn.ForceReconnect() // it fails only if the program closes the connection
	}
}
