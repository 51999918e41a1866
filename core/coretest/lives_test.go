package coretest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// This file runs on the virtual time of testing/synctest.

// marksRoot has one node for each session of a visitor and for each lease of a lessee: its mark. The cluster deletes the
// mark when the session or the lease ends.
const marksRoot = "/marks"

// forbiddenMark is the node that a visitor tries to create on a connection that it has replaced.
const forbiddenMark = marksRoot + "/forbidden"

// life is what the clients know of one session or lease.
type life struct {
	kind    string // "session" or "lease"
	mark    string
	timeout time.Duration

	promised time.Time // it must not end before
	reason   string    // of that promise
	contact  time.Time // its client has sent nothing since
	released bool      // its client has asked for its end
	lastZxid int64     // the reply to that request, by which the mark must be gone; 0: none

	ended     time.Time // when a server or a client first knew of its end; zero: not yet
	endedZxid int64     // of the transaction that has deleted the mark
}

// lives checks that no session and no lease ends before the time that a reply has promised, and that all end at last.
//
// It learns of an end at the moment at which the first server deletes the mark. A promise counts from the moment at which
// the client sent its request, so no delay of the request or the reply can cause a false alarm.
type lives struct {
	violated func(error)

	mu     sync.Mutex // guards byMark, and the fields of each life but kind and mark
	byMark map[string]*life
}

func newLives(violated func(error)) *lives {
	return &lives{violated: violated, byMark: make(map[string]*life)}
}

// begin returns the life of a new session or lease.
func (l *lives) begin(kind string, id int64) *life {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := &life{kind: kind, mark: fmt.Sprintf("%s/%s-%x", marksRoot, kind, id)}
	l.byMark[one.mark] = one
	return one
}

// update changes a life, and checks it. It reports each life once.
func (l *lives) update(one *life, change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	l.check(one)
}

// check reports a broken promise. The caller holds mu.
func (l *lives) check(one *life) {
	switch {
	case !one.released && !one.ended.IsZero() && one.ended.Before(one.promised):
		l.violated(fmt.Errorf("a %s ends too early: %s ends %v before the time that %s has promised",
			one.kind, one.mark, one.promised.Sub(one.ended), one.reason))
	case one.lastZxid != 0 && one.endedZxid > one.lastZxid:
		l.violated(fmt.Errorf("a %s ends too late: its client ended it at %#x, and %s goes at %#x", one.kind, one.lastZxid, one.mark, one.endedZxid))
	default:
		return
	}
	one.released, one.lastZxid = true, 0
}

// promise notes that a life lasts until a time at least.
func (l *lives) promise(one *life, until time.Time, reason string) {
	l.update(one, func() { one.extend(until, reason) })
}

func (one *life) extend(until time.Time, reason string) {
	if until.After(one.promised) {
		one.promised, one.reason = until, reason
	}
}

// grant notes that a request which was sent at a time has started the whole timeout again.
func (l *lives) grant(one *life, sent time.Time, timeout time.Duration, reason string) {
	l.update(one, func() {
		one.timeout, one.contact, one.promised, one.reason = timeout, time.Now(), sent.Add(timeout), reason
	})
}

// grantAll notes that a new leader, which was elected after a time, gives all that have not ended their whole timeout.
func (l *lives) grantAll(elected time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, one := range l.byMark {
		if one.promised.After(elected.Add(tick)) { // otherwise the earlier leader may have ended it before it handed over
			one.extend(elected.Add(one.timeout), "an election")
			l.check(one)
		}
	}
}

// touch notes that a request may have renewed a life until now.
func (l *lives) touch(one *life) { l.update(one, func() { one.contact = time.Now() }) }

// release notes that a client is about to end a life.
func (l *lives) release(one *life) { l.update(one, func() { one.released = true }) }

// closed notes the zxid with which a server has confirmed that.
func (l *lives) closed(one *life, zxid int64) { l.update(one, func() { one.lastZxid = zxid }) }

// end notes that a life has ended by now. The zxid is 0 if a server has only told the client so.
func (l *lives) end(one *life, zxid int64) {
	l.update(one, func() {
		if one.ended.IsZero() {
			one.ended = time.Now()
		}
		one.endedZxid = max(one.endedZxid, zxid)
	})
}

// witness follows the change logs of all servers until ctx ends, and notes the marks that they delete.
func (l *lives) witness(ctx context.Context, c *Cluster) {
	var following sync.WaitGroup
	defer following.Wait()
	for seats := 0; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		for ; seats < c.Size(); seats++ {
			i := seats
			following.Go(func() {
				for from := int64(0); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
					from = l.follow(ctx, c, i, from)
				}
			})
		}
	}
}

// follow reads the change log of one node after a zxid, until the node stops. It returns how far it has read.
func (l *lives) follow(ctx context.Context, c *Cluster, i int, from int64) int64 {
	n := c.Node(i)
	if n == nil {
		return from
	}
	feed, err := n.Follow(ctx, sdk.Following{From: from, Paths: []string{marksRoot + "/*"}})
	if err != nil {
		return from
	}
	defer feed.Close()
	for batch := make([]sdk.Transaction, 16); ; {
		count, err := feed.Next(ctx, batch)
		if err != nil {
			return from
		}
		for _, t := range batch[:count] {
			from = t.Zxid
			for _, change := range t.Changes {
				l.see(t.Zxid, change)
			}
		}
	}
}

// see takes one change of a mark.
func (l *lives) see(zxid int64, change sdk.Change) {
	l.mu.Lock()
	one := l.byMark[change.Path]
	l.mu.Unlock()
	switch {
	case change.Path == forbiddenMark:
		l.violated(fmt.Errorf("a replaced connection still writes: transaction %#x", zxid))
	case one != nil && change.Kind == sdk.Deleted:
		l.end(one, zxid)
	}
}

// awaitEnd waits until the cluster has no mark and no lease. All clients must have stopped.
func (l *lives) awaitEnd(ctx context.Context, c *Cluster, within time.Duration) error {
	left := "no server answers"
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		replies := c.once(ctx, c.Running()[0],
			sdk.Op{Kind: sdk.OpGetChildren, Path: marksRoot}, sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
		if replies == nil {
			continue
		}
		marks, leases := replies[0].Result.Children, replies[1].Result.Children
		if len(marks)+len(leases) == 0 {
			return nil
		}
		left = fmt.Sprintf("the marks %v and the leases %v are left", marks, leases)
	}
	return fmt.Errorf("an abandoned session or lease does not end: after %v %s", within, left)
}

// lateness is how long after its timeout a healthy cluster may end a session or a lease: a tick for the report, the tick
// that the leader adds, a tick until the leader looks, and one for the log.
const lateness = 4 * tick

// checkPunctual reports the lives that have outlasted their timeout, although the cluster has been healthy since a time.
func (l *lives) checkPunctual(healthy time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, one := range l.byMark {
		if late := min(one.ended.Sub(one.contact), one.ended.Sub(healthy)) - one.timeout; one.endedZxid != 0 && late > lateness {
			l.violated(fmt.Errorf("a %s ends too late: %s outlasts its timeout by %v", one.kind, one.mark, late))
		}
	}
}

// once sends requests in a session of their own. It returns nil unless all get a reply.
func (c *Cluster) once(ctx context.Context, i int, ops ...sdk.Op) []sdk.Message {
	return c.onceAs(ctx, i, nil, ops...)
}

// asBoss has the identities of the superuser.
var asBoss = []sdk.Identity{Boss}

// onceAs is once for a client with identities.
func (c *Cluster) onceAs(ctx context.Context, i int, who []sdk.Identity, ops ...sdk.Op) []sdk.Message {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := c.connect(ctx, i, sdk.Login{Identities: who})
	if err != nil {
		return nil
	}
	defer conn.Close()
	if replies := exchange(ctx, conn, append(ops, sdk.Op{Kind: sdk.OpCloseSession})); len(replies) >= len(ops) {
		return replies
	}
	return nil
}
