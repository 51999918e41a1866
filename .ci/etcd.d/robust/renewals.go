package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// The model knows no time, so its leases never expire. These do. A client that gets an answer to a renewal may count on the
// lease for its whole time from when it has asked, whatever has happened to the leader.

const leaseTime = 2 * time.Second

// renewals has a client at each member, which renews a short lease for a while and then takes another. Each also looks for
// the leases of the others. They have no keys, so the model does not see them.
type renewals struct {
	clients []*clientv3.Client

	mu     sync.Mutex // guards the fields below
	leases map[clientv3.LeaseID]*life
	count  int // of the renewals that have succeeded
}

// life is what the clients know of a lease.
type life struct {
	promised time.Time // by the latest grant or renewal
	missed   time.Time // when the first answer has arrived that says that it is gone
}

// startRenewals starts the clients in a group. They end with ctx.
func startRenewals(ctx context.Context, group *sync.WaitGroup, endpoints []string) (*renewals, error) {
	r := &renewals{leases: map[clientv3.LeaseID]*life{}}
	for _, endpoint := range endpoints {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
		if err != nil {
			return r, err
		}
		r.clients = append(r.clients, c)
		group.Go(func() { r.renew(ctx, c) })
		group.Go(func() {
			for pause(ctx, 200*time.Millisecond) {
				r.look(ctx, c)
			}
		})
	}
	return r, nil
}

func (r *renewals) renew(ctx context.Context, c *clientv3.Client) {
	for id := clientv3.NoLease; pause(ctx, rand.N(leaseTime/4)); {
		limited, cancel := context.WithTimeout(ctx, leaseTime/4)
		asked := time.Now()
		if id == clientv3.NoLease || rand.IntN(15) == 0 {
			if granted, err := c.Grant(limited, int64(leaseTime.Seconds())); err == nil {
				id = granted.ID
				r.promise(id, asked)
			}
		} else if _, err := c.KeepAliveOnce(limited, id); err == nil {
			r.promise(id, asked)
		} else if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			r.miss(id)
			id = clientv3.NoLease
		}
		cancel()
	}
}

// look asks a member for the leases that nobody has missed yet, and returns their number.
func (r *renewals) look(ctx context.Context, c *clientv3.Client) int {
	var ids []clientv3.LeaseID
	r.mu.Lock()
	for id, l := range r.leases {
		if l.missed.IsZero() {
			ids = append(ids, id)
		}
	}
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, id := range ids {
		if found, err := c.TimeToLive(ctx, id); err == nil && found.GrantedTTL == 0 {
			r.miss(id)
		}
	}
	return len(ids)
}

func (r *renewals) promise(id clientv3.LeaseID, asked time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leases[id] == nil {
		r.leases[id] = new(life)
	} else {
		r.count++
	}
	r.leases[id].promised = asked.Add(leaseTime)
}

func (r *renewals) miss(id clientv3.LeaseID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.leases[id]; l.missed.IsZero() {
		l.missed = time.Now()
	}
}

// awaitEnds waits until all leases have expired. The clients must have stopped.
func (r *renewals) awaitEnds(ctx context.Context) error {
	return until(ctx, "the leases expire that nobody renews", func() bool { return r.look(ctx, r.clients[0]) == 0 })
}

// check prints the numbers, and returns an error if a lease has ended too early.
func (r *renewals) check() error {
	fmt.Printf("%d short leases were renewed %d times, and have expired\n", len(r.leases), r.count)
	for id, l := range r.leases {
		if early := l.promised.Sub(l.missed); early > 0 {
			return fmt.Errorf("lease %x was gone %v before the time that a renewal has promised", id, early)
		}
	}
	if r.count == 0 {
		return errors.New("no renewal has succeeded")
	}
	return nil
}

func (r *renewals) close() {
	for _, c := range r.clients {
		_ = c.Close()
	}
}
