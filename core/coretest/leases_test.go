package coretest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A tenant that has the lock has attached both nodes to its lease.
const leasedPath, twinPath = "/leased-lock", "/leased-twin"

const leaseTTL = sdk.MinLeaseTTL * time.Millisecond

// leasedLock knows until when each tenant may count on the lock, and checks each one that is told that it has it.
type leasedLock struct {
	violated func(error)
	taken    atomic.Int64

	mu    sync.Mutex // guards the fields below
	token int64      // the zxid with which the last tenant got the lock
	until time.Time  // before which its lease cannot end
}

// extend notes that the tenant with a token may count on the lock until a time.
func (l *leasedLock) extend(token int64, until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch now := time.Now(); {
	case !until.After(now): // the reply came too late to count on
	case token > l.token && l.until.After(now):
		l.violated(fmt.Errorf("a lock is held twice: token %#x has it, and the lease of %#x lasts for %v", token, l.token, l.until.Sub(now)))
	case token < l.token:
		l.violated(fmt.Errorf("a lock is held twice: the lease of token %#x lasts for %v, and %#x has had it", token, until.Sub(now), l.token))
	default:
		l.token, l.until = token, until
	}
}

// release notes that a tenant does not count on the lock any more.
func (l *leasedLock) release(token int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if token == l.token {
		l.until = time.Time{}
	}
}

// tenant takes the lock with a lease, renews that at any node, and then revokes it or lets it end.
type tenant struct {
	cluster *Cluster
	lock    *leasedLock
	rand    *rand.Rand
	conn    *connection
}

func (t *tenant) run(ctx context.Context) {
	defer t.disconnect()
	for ctx.Err() == nil {
		time.Sleep(time.Duration(t.rand.Int64N(int64(leaseTTL / 2))))
		sent := time.Now()
		granted, ok := t.call(ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: leaseTTL.Milliseconds()})
		if !ok {
			continue
		}
		lease := granted.Result.Attributes.Lease
		taken, ok := t.call(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCheckAbsent, Path: leasedPath}, {Kind: sdk.OpPut, Path: leasedPath, Lease: lease}, {Kind: sdk.OpPut, Path: twinPath, Lease: lease},
		}})
		if ok && taken.Result.Multi[0].Kind != sdk.OpError {
			t.lock.taken.Add(1)
			t.lock.extend(taken.Zxid, sent.Add(leaseTTL))
			t.hold(ctx, lease, taken.Zxid)
		}
	}
}

func (t *tenant) hold(ctx context.Context, lease, token int64) {
	for renewals := t.rand.IntN(4); renewals > 0 && ctx.Err() == nil; renewals-- {
		time.Sleep(time.Duration(t.rand.Int64N(int64(leaseTTL))))
		if t.rand.IntN(2) == 0 {
			t.disconnect()
		}
		sent := time.Now()
		if _, ok := t.call(ctx, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease}); ok {
			t.lock.extend(token, sent.Add(leaseTTL))
		}
	}
	if t.rand.IntN(3) == 0 {
		t.lock.release(token)
		t.call(ctx, sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease})
	}
}

// call sends a request, if need be in a new session at a random node, and reports whether it has succeeded.
func (t *tenant) call(ctx context.Context, op sdk.Op) (sdk.Message, bool) {
	ctx, cancel := context.WithTimeout(ctx, leaseTTL)
	defer cancel()
	if t.conn == nil {
		conn, err := t.cluster.connect(ctx, t.rand.IntN(t.cluster.Size()), sdk.Login{Timeout: timeout})
		if err != nil {
			return sdk.Message{}, false
		}
		t.conn = conn
	}
	replies := exchange(ctx, t.conn, []sdk.Op{op})
	if len(replies) == 0 {
		t.disconnect()
		return sdk.Message{}, false
	}
	return replies[0], replies[0].Code == sdk.OK
}

func (t *tenant) disconnect() {
	if t.conn != nil {
		_ = t.conn.Close() // never fails
		t.conn = nil
	}
}

// leasedTogether checks that the two nodes of a lease come and go in one transaction.
func leasedTogether(all []sdk.Transaction) error {
	for _, t := range all {
		kinds := make(map[string]sdk.ChangeKind)
		for _, c := range t.Changes {
			kinds[c.Path] = c.Kind
		}
		if kinds[leasedPath] != kinds[twinPath] {
			return fmt.Errorf("transaction %#x changes only one node of a lease: %v", t.Zxid, t.Changes)
		}
	}
	return nil
}
