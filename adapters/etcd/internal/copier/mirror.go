package copier

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
)

// maxLookInterval limits the seconds between two looks at a lease. Grove remembers a renewal for five minutes.
const maxLookInterval = 120

// reviveLeases says how the operator goes back after leases have run out in etcd. A new leader gives each its whole TTL.
const reviveLeases = "to go back, restart all members of etcd just before you lift the fence"

// mirror repeats at the fenced etcd the renewals that clients send to Grove, so that they can go back with their locks.
//
// It must not simply renew all leases. The handover cannot tell its renewals from those of a client that has stayed at etcd,
// so Grove has to honour both, and the lock of a dead holder would never be free.
type mirror struct {
	from, to side
	handover *handover
	progress *progress

	warning sync.Once
	cancel  context.CancelFunc
	running sync.WaitGroup // the goroutine of start, which stop ends

	mu     sync.Mutex              // guards leases
	leases map[int64]mirroredLease // those that have not run out in etcd
}

type mirroredLease struct {
	due      time.Time // of the next look
	end      time.Time // in etcd; a guess before the first look
	moved    time.Time // when it would have run out in etcd; zero until a client has renewed it at Grove
	mayGuess bool      // the mirror renews it once if Grove does not answer, because it may miss a renewal then
}

func inSeconds(n int64) time.Time { return time.Now().Add(time.Duration(min(n, hold)) * time.Second) }

// start begins to watch some leases.
func (m *mirror) start(ctx context.Context, ids []int64) {
	ctx, m.cancel = context.WithCancel(ctx)
	m.leases = make(map[int64]mirroredLease, len(ids))
	for _, id := range ids {
		m.leases[id] = mirroredLease{end: inSeconds(m.handover.leases.ttlOf(id))}
	}
	m.running.Go(func() {
		for pause := leaseInterval; ; {
			select {
			case <-time.After(pause):
				due := m.dueBy(time.Now())
				if pause = leaseInterval; len(due) > portionLeases { // many long leases must not delay a short one
					due, pause = due[:portionLeases], leaseInterval/10
				}
				m.lookAt(ctx, due)
			case <-ctx.Done():
				return
			}
		}
	})
}

// stop ends the renewals.
func (m *mirror) stop() {
	m.cancel()
	m.running.Wait()
}

// flush repeats the renewals that the mirror has not seen yet. Their clients rely on them when they return to etcd.
func (m *mirror) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, retryTime)
	defer cancel()
	m.lookAt(ctx, m.dueBy(time.Now().Add(maxLookInterval*time.Second)))
}

// dueBy returns the leases that need a look by some time, the most urgent first.
func (m *mirror) dueBy(limit time.Time) (ids []int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, l := range m.leases {
		if !l.due.After(limit) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b int64) int { return m.leases[a].end.Compare(m.leases[b].end) })
	return ids
}

// haveMoved reports whether all of some leases would have run out in etcd without the mirror.
func (m *mirror) haveMoved(ids []int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(ids, func(id int64) bool { return m.leases[id].moved.IsZero() || m.leases[id].moved.After(time.Now()) })
}

// lookAt repeats the renewals of some leases. A later look retries after a failure, and the relay reports a lost store.
func (m *mirror) lookAt(ctx context.Context, ids []int64) {
	_ = each(ctx, ids, func(ctx context.Context, id int64) error {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		theirs, err := m.from.timeToLive(asking, id)
		if err == nil && m.repeat(ctx, id, theirs) {
			_ = m.handover.follow(ctx, id, theirs.GetGrantedTTL()) // until that succeeds, Grove reports the renewal again
		}
		return nil
	})
}

// repeat renews a lease at etcd if a client has renewed it at Grove, and reports whether both have happened. The caller then
// gives Grove's lease the new time.
func (m *mirror) repeat(ctx context.Context, id int64, theirs *pb.LeaseTimeToLiveResponse) bool {
	m.mu.Lock()
	before, watched := m.leases[id]
	m.mu.Unlock()
	if !watched {
		return false
	}
	renewed, err := m.isRenewed(ctx, id)
	left, repeated := theirs.GetTTL(), false
	if left < 0 && (renewed || err != nil && ctx.Err() == nil) {
		m.warning.Do(func() {
			m.progress.say(fmt.Sprintf("lease %x, and maybe others in use, have run out in etcd: %s", id, reviveLeases))
		})
	}
	if left >= 0 && (renewed || err != nil && before.mayGuess) {
		asking, cancel := context.WithTimeout(ctx, askTimeout) // a fenced etcd never answers for a lease that has just run out
		defer cancel()
		repeated = m.from.renew(asking, id) == nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if left < 0 {
		delete(m.leases, id)
		return false
	}
	l := m.leases[id]
	if repeated {
		if l.moved.IsZero() {
			l.moved = inSeconds(left + 1)
		}
		left, l.mayGuess = theirs.GetGrantedTTL(), renewed
	}
	l.end = inSeconds(left)
	l.due = time.Now().Add(time.Duration(min(left, 4*maxLookInterval)) * time.Second / 4)
	m.leases[id] = l
	return renewed && repeated
}

// isRenewed reports whether a client has renewed a lease at Grove since the copy has set its end.
func (m *mirror) isRenewed(ctx context.Context, id int64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	renewed := new(wrapperspb.BoolValue)
	err := m.to.call(ctx, copytarget.RenewedMethod, wrapperspb.Int64(id), renewed)
	return renewed.GetValue(), err
}
