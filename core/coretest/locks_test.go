package coretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A ZooKeeper client pings after a third of its session timeout, and gives its connection up when it has heard nothing for
// two thirds.
const (
	pingInterval = timeout / 3
	readTimeout  = 2 * timeout / 3
)

const lockPath = "/lock"

// lock knows which clients hold the lock as far as they can tell, and checks each client that gets it.
type lock struct {
	violated func(error)
	taken    atomic.Int64
	kept     atomic.Bool // no holder releases the lock now

	mu      sync.Mutex     // guards holders
	holders map[int]holder // by client, while its connection is open
}

// holder is a client that was told that it has the lock.
type holder struct {
	server *process
	heard  time.Time // the last reply that came within the read timeout
}

// take notes that a client has learned that it holds the lock.
func (l *lock) take(client int, h holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken.Add(1)
	for id, other := range l.holders {
		switch silence := time.Since(other.heard); {
		case other.server.dead(): // the connection ended with the process
		case silence < readTimeout:
			l.violated(fmt.Errorf("a lock is held twice: client %d gets it at %s, and client %d had a reply from %s %v ago",
				client, h.server.id, id, other.server.id, silence))
		case !other.server.pausedSince(other.heard): // a paused process cannot close a connection
			l.violated(fmt.Errorf("a lock is held twice: client %d gets it at %s, and %s has not closed the connection of client %d",
				client, h.server.id, other.server.id, id))
		}
	}
	l.holders[client] = h
}

// renew notes that a holder has had a reply.
func (l *lock) renew(client int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.holders[client]
	h.heard = time.Now()
	l.holders[client] = h
}

// drop notes that a client does not count on the lock any more.
func (l *lock) drop(client int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.holders, client)
}

// server returns the name of the node at which a client holds the lock, or "".
func (l *lock) server() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.holders {
		return h.server.id
	}
	return ""
}

// locker is a ZooKeeper client that takes the lock, holds it for some seconds, and releases it, again and again. It runs
// on the virtual time of testing/synctest.
type locker struct {
	id      int
	cluster *Cluster
	lock    *lock
	rand    *rand.Rand

	conn  *connection
	info  sdk.SessionInfo
	seen  int64 // the greatest zxid
	heard time.Time
}

// run competes for the lock until ctx ends.
func (l *locker) run(ctx context.Context) {
	for ctx.Err() == nil {
		if !l.connect(ctx) {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		if l.acquire(ctx) {
			l.lock.take(l.id, holder{l.conn.process, l.heard})
			done := l.hold(ctx)
			if l.lock.drop(l.id); done {
				l.call(context.WithoutCancel(ctx), sdk.Op{Kind: sdk.OpCloseSession})
				l.info = sdk.SessionInfo{}
			}
		}
		_ = l.conn.Close() // never fails
	}
}

// connect resumes the session at a random node, or opens one.
func (l *locker) connect(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingInterval)
	defer cancel()
	login := sdk.Login{Timeout: timeout, LastZxid: l.seen, SessionID: l.info.ID}
	if l.info.ID != 0 {
		login.Password = l.info.Password[:]
	}
	conn, err := l.cluster.connect(ctx, l.rand.IntN(l.cluster.Size()), login)
	if errors.Is(err, sdk.ErrNoSession) {
		l.info = sdk.SessionInfo{}
	}
	if err == nil {
		l.conn, l.info, l.heard = conn, conn.Info(), time.Now()
	}
	return err == nil
}

// call sends a request. It returns false when the connection is closed, or the read timeout passes.
func (l *locker) call(ctx context.Context, op sdk.Op) (sdk.Message, bool) {
	ctx, cancel := context.WithDeadline(ctx, l.heard.Add(readTimeout))
	defer cancel()
	replies := exchange(ctx, l.conn, []sdk.Op{op})
	if len(replies) == 0 {
		return sdk.Message{}, false
	}
	l.heard, l.seen = time.Now(), max(l.seen, replies[0].Zxid)
	return replies[0], true
}

// acquire waits until the session owns the lock, which it may do from an earlier connection. It returns false when the
// connection is lost.
func (l *locker) acquire(ctx context.Context) bool {
	for ctx.Err() == nil {
		reply, ok := l.call(ctx, sdk.Op{Kind: sdk.OpExists, Path: lockPath})
		if ok && reply.Code == sdk.OK && reply.Result.Stat.EphemeralOwner == l.info.ID {
			return true
		}
		if ok && reply.Code == sdk.CodeNoNode {
			op := create(lockPath)
			op.Mode = sdk.ModeEphemeral
			if reply, ok = l.call(ctx, op); ok && reply.Code == sdk.OK {
				return true
			}
		}
		if !ok {
			break
		}
		time.Sleep(time.Duration(l.rand.Int64N(int64(100 * time.Millisecond))))
	}
	return false
}

// hold pings until the client's work is done, and then returns true. It returns false when the connection is lost.
func (l *locker) hold(ctx context.Context) (done bool) {
	for pings := 2 + l.rand.IntN(8); pings > 0 || l.lock.kept.Load(); pings-- {
		if !l.listen(ctx, pingInterval) {
			return false
		}
		if _, ok := l.call(ctx, sdk.Op{Kind: sdk.OpPing}); !ok && ctx.Err() == nil {
			if l.rand.IntN(2) == 0 { // a client without a read timeout relies on the server to close the connection
				l.listen(ctx, 2*timeout)
			}
			return false
		}
		if ctx.Err() != nil {
			break
		}
		l.lock.renew(l.id)
	}
	return true
}

// listen reads from the connection for a time. It returns false as soon as the connection is closed.
func (l *locker) listen(ctx context.Context, d time.Duration) (open bool) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for {
		if _, err := l.conn.Next(ctx, make([]sdk.Message, 1)); err != nil {
			return ctx.Err() != nil
		}
	}
}
