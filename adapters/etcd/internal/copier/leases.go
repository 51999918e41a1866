package copier

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// leaseInterval is the time between two looks at the leases. The shortest lease has eight of them.
	leaseInterval = 250 * time.Millisecond
	// endedTTL is the time in seconds that Grove's copy gets of a lease which etcd no longer has.
	endedTTL = 60
)

// leases keeps a lease alive in Grove for each of etcd's. A lease must not end in Grove by itself, because the copy deletes
// its keys when etcd does.
type leases struct {
	from, to side
	applied  atomic.Int64 // the revision of Grove

	changing sync.Mutex // is held while need or drop talks to the stores, and guards lease.ended; taken before mu

	mu    sync.Mutex // guards known, and lease.renewed
	known map[int64]*lease
}

type lease struct {
	ttl     time.Duration
	renewed time.Time
	ended   int64 // a revision at which etcd no longer had the lease; 0 while it has
}

func newLeases(from, to side) *leases { return &leases{from: from, to: to, known: map[int64]*lease{}} }

func (l *leases) reached(revision int64) { l.applied.Store(revision) }

// need grants a lease in Grove, unless id is 0 or the copy has granted it.
func (l *leases) need(ctx context.Context, id int64) error {
	if id == 0 {
		return nil
	}
	l.changing.Lock()
	defer l.changing.Unlock()
	if l.has(id) {
		return nil
	}
	theirs := new(pb.LeaseTimeToLiveResponse)
	if err := l.from.ask(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: id}, theirs); err != nil {
		return err
	}
	request := &pb.LeaseGrantRequest{ID: id, TTL: theirs.GetGrantedTTL()}
	if request.TTL <= 0 {
		request.TTL = endedTTL
	}
	err := l.to.ask(ctx, pb.Lease_LeaseGrant_FullMethodName, request, new(pb.LeaseGrantResponse))
	if err != nil && codeOf(err) != codes.FailedPrecondition { // which says that an earlier run has granted it
		return fmt.Errorf("lease %x: %w", id, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known[id] = &lease{ttl: time.Duration(request.TTL) * time.Second}
	return nil
}

// keep renews the leases, and follows etcd's list of them, until ctx ends or a store fails. A slow etcd does not hold up the
// renewals.
func (l *leases) keep(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	every := func(interval time.Duration, step func(context.Context) error) {
		for ctx.Err() == nil {
			if err := step(ctx); err != nil {
				fail(err)
			}
			select {
			case <-time.After(interval):
			case <-ctx.Done():
			}
		}
	}
	running.Go(func() { every(4*leaseInterval, l.list) })
	every(leaseInterval, func(ctx context.Context) error { return l.renew(ctx, false) })
	return context.Cause(ctx)
}

// list grants etcd's new leases, and revokes those that have ended once the copy has deleted their keys.
func (l *leases) list(ctx context.Context) error {
	l.mu.Lock()
	missing := maps.Clone(l.known)
	l.mu.Unlock()
	listed := new(pb.LeaseLeasesResponse)
	if err := l.from.ask(ctx, pb.Lease_LeaseLeases_FullMethodName, new(pb.LeaseLeasesRequest), listed); err != nil {
		return err
	}
	for _, entry := range listed.GetLeases() {
		delete(missing, entry.GetID())
		if err := l.need(ctx, entry.GetID()); err != nil {
			return err
		}
	}
	for id, known := range missing {
		if err := l.drop(ctx, id, known); err != nil {
			return err
		}
	}
	return nil
}

// drop revokes a lease that etcd has not listed, if etcd confirms its end and the copy has reached that.
func (l *leases) drop(ctx context.Context, id int64, known *lease) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	if known.ended == 0 { // the list may come from a member that is behind
		theirs := new(pb.LeaseTimeToLiveResponse)
		err := l.from.ask(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: id}, theirs)
		if err != nil || theirs.GetGrantedTTL() > 0 {
			return err
		}
		if known.ended, err = l.from.revision(ctx); err != nil {
			return err
		}
	}
	if l.applied.Load() < known.ended {
		return nil
	}
	l.mu.Lock()
	delete(l.known, id)
	l.mu.Unlock()
	err := l.to.ask(ctx, pb.Lease_LeaseRevoke_FullMethodName, &pb.LeaseRevokeRequest{ID: id}, new(pb.LeaseRevokeResponse))
	if codeOf(err) == codes.NotFound {
		return nil
	}
	return err
}

// due returns the leases that have used a quarter of their time, or all, and counts them as renewed.
func (l *leases) due(all bool) (ids []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, known := range l.known {
		if all || time.Since(known.renewed) > known.ttl/4 {
			ids, known.renewed = append(ids, id), time.Now()
		}
	}
	return ids
}

func (l *leases) renew(ctx context.Context, all bool) error {
	for ids := range slices.Chunk(l.due(all), batchEvents) {
		for began := time.Now(); ; {
			err := l.renewSome(ctx, ids)
			if err == nil {
				break
			}
			if !retry(ctx, err, began) {
				return sideError{l.to.name, status.Convert(err)}
			}
		}
	}
	return nil
}

func (l *leases) renewSome(ctx context.Context, ids []int64) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream, err := pb.NewLeaseClient(l.to.conn).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv has the error
	}
	for range ids {
		renewed, err := stream.Recv()
		if err != nil {
			return err
		}
		if renewed.GetTTL() <= 0 && l.has(renewed.GetID()) {
			return fmt.Errorf("lease %x has ended before etcd's", renewed.GetID())
		}
	}
	return nil
}

func (l *leases) has(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[id] != nil
}

// finish brings the leases up to date for the last time, and returns their number.
func (l *leases) finish(ctx context.Context, revision int64) (int, error) {
	l.reached(revision)
	if err := l.list(ctx); err != nil {
		return 0, err
	}
	err := l.renew(ctx, true)
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.known), err
}
