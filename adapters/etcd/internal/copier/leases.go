package copier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
)

const (
	// hold is the time in seconds that a lease gets beyond its TTL. A copy can be interrupted for three quarters of that.
	hold = 24 * 3600
	// endedTTL is the TTL that Grove's copy gets of a lease which etcd no longer has.
	endedTTL = 60
	// leaseInterval is the time between two looks for leases that are due.
	leaseInterval = 250 * time.Millisecond
	// leasesAtOnce limits the requests about leases that are in flight.
	leasesAtOnce = 128
)

// leases holds a lease in Grove for each of etcd's. A lease must not end in Grove by itself, because the copy deletes its
// keys when etcd does.
//
// One goroutine runs keep, and one other calls the remaining methods.
type leases struct {
	from, to side
	swept    bool // follow has looked for the leases of an earlier run

	grantMethod string // of package copytarget; see adoptRenewalRule

	mu    sync.Mutex // guards known and its values
	known map[int64]*lease
}

var errNegativeID = errors.New("its ID is negative, which Grove refuses; let its client choose another, and copy with --no-history")

type lease struct {
	ttl   int64     // seconds
	due   time.Time // of its next hold
	ended int64     // a revision at which etcd no longer had the lease; 0 while it has
}

func newLeases(from, to side) *leases {
	return &leases{from: from, to: to, grantMethod: copytarget.LeaseMethod, known: map[int64]*lease{}}
}

// each calls a function for several leases at a time, and returns the first error.
func each(ctx context.Context, ids []int64, do func(context.Context, int64) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(leasesAtOnce)
	for _, id := range ids {
		group.Go(func() error {
			if err := do(ctx, id); err != nil {
				return fmt.Errorf("lease %x: %w", id, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// ids returns the leases that Grove has.
func (l *leases) ids() []int64 { return l.which(func(*lease) bool { return true }) }

func (l *leases) which(test func(*lease) bool) (ids []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, known := range l.known {
		if test(known) {
			ids = append(ids, id)
		}
	}
	return ids
}

// ttlOf returns the seconds that a known lease was granted for, or 0 if it is adopted.
func (l *leases) ttlOf(id int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[id].ttl
}

// forget takes note that Grove no longer has a lease.
func (l *leases) forget(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.known, id)
}

// adopt takes etcd's leases as known, and changes nothing in Grove.
func (l *leases) adopt(ctx context.Context) error {
	listed, err := l.from.leases(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range listed {
		l.known[id] = new(lease)
	}
	return err
}

// need grants the leases of some events in Grove.
func (l *leases) need(ctx context.Context, events []*mvccpb.Event) error {
	missing := map[int64]bool{}
	l.mu.Lock()
	for _, event := range events {
		id := event.GetKv().GetLease()
		if known := l.known[id]; known == nil && id != 0 {
			missing[id] = true
		} else if known != nil && revisionOf(event) > known.ended { // a client has granted that ID again
			known.ended = 0
		}
	}
	l.mu.Unlock()
	return each(ctx, slices.Collect(maps.Keys(missing)), l.grant)
}

// grant gives Grove a lease with etcd's TTL, and holds it.
func (l *leases) grant(ctx context.Context, id int64) error {
	if id < 0 {
		return errNegativeID
	}
	theirs, err := l.from.timeToLive(ctx, id)
	if err != nil {
		return err
	}
	known := &lease{ttl: theirs.GetGrantedTTL()}
	if known.ttl <= 0 {
		known.ttl = endedTTL
	}
	request := &pb.LeaseTimeToLiveResponse{ID: id, GrantedTTL: known.ttl, TTL: known.ttl + hold}
	err, known.due = l.to.ask(ctx, l.grantMethod, request, new(pb.ResponseHeader)), nextHold()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known[id] = known
	return err
}

// nextHold returns when a lease that is held now has used a quarter of its time.
func nextHold() time.Time { return time.Now().Add(hold * time.Second / 4) }

// leave gives a lease so many more seconds. Grove may lack the lease.
func (l *leases) leave(ctx context.Context, id, seconds int64) error {
	return l.to.ask(ctx, copytarget.LeaseMethod, &pb.LeaseTimeToLiveResponse{ID: id, TTL: seconds}, new(pb.ResponseHeader))
}

// keep holds each lease again when that is due, until ctx ends or Grove fails. A slow etcd does not hold it up.
func (l *leases) keep(ctx context.Context) error {
	for {
		select {
		case <-time.After(leaseInterval):
		case <-ctx.Done():
			return nil
		}
		now, ttls := time.Now(), map[int64]int64{}
		l.mu.Lock()
		for id, known := range l.known {
			if !known.due.After(now) {
				ttls[id], known.due = known.ttl, nextHold()
			}
		}
		l.mu.Unlock()
		again := func(ctx context.Context, id int64) error { return l.leave(ctx, id, ttls[id]+hold) }
		if err := each(ctx, slices.Collect(maps.Keys(ttls)), again); err != nil {
			return err
		}
	}
}

// follow grants etcd's new leases. It revokes those that have ended, if the copy has deleted their keys by the revision at
// which Grove is.
func (l *leases) follow(ctx context.Context, reached int64) error {
	listed, err := l.from.leases(ctx)
	if err == nil && !l.swept {
		l.swept, err = true, l.findHeld(ctx, listed)
	}
	if err != nil {
		return err
	}
	now, err := l.from.revision(ctx)
	if err != nil {
		return err
	}
	l.mu.Lock()
	for id, known := range l.known {
		if listed[id] {
			known.ended = 0
		} else if known.ended == 0 {
			known.ended = now
		}
		delete(listed, id)
	}
	l.mu.Unlock()
	if err := each(ctx, slices.Collect(maps.Keys(listed)), l.grant); err != nil {
		return err
	}
	return each(ctx, l.which(func(known *lease) bool { return known.ended != 0 && known.ended <= reached }), l.revoke)
}

// findHeld finds the leases that an earlier run holds, and that etcd no longer lists. Grove has those of others too.
func (l *leases) findHeld(ctx context.Context, listed map[int64]bool) error {
	others, err := l.to.leases(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(others, func(id int64, _ bool) bool { return listed[id] })
	for _, id := range l.ids() {
		delete(others, id)
	}
	return each(ctx, slices.Collect(maps.Keys(others)), func(ctx context.Context, id int64) error {
		ours, err := l.to.timeToLive(ctx, id)
		if isHeld(ours) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.known[id] = &lease{ttl: ours.GetGrantedTTL()}
		}
		if codeOf(err) == codes.PermissionDenied {
			return nil
		}
		return err
	})
}

func isHeld(l *pb.LeaseTimeToLiveResponse) bool { return l.GetTTL() > l.GetGrantedTTL() }

func (l *leases) revoke(ctx context.Context, id int64) error {
	l.forget(id)
	err := l.to.ask(ctx, pb.Lease_LeaseRevoke_FullMethodName, &pb.LeaseRevokeRequest{ID: id}, new(pb.LeaseRevokeResponse))
	if codeOf(err) == codes.NotFound {
		return nil
	}
	return err
}
