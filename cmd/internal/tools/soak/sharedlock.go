package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	sharedLockPath    = "/soak-shared-lock"
	sharedGuardedPath = "/soak-shared-guarded"
	sharedLeaseTTL    = 2 * time.Second
	httpContenders    = 3

	overHTTP = "the HTTP API" // in place of a server's name
)

// sharedLock is one lock for which clients of the HTTP API and of the ZooKeeper protocol queue together. Every holder writes
// a guarded node once, in a transaction that checks its hold.
type sharedLock struct {
	locks   *locks // keeps the holds
	api     *api
	servers client.Config
}

// start starts the clients, which run until ctx ends.
func (l *sharedLock) start(ctx context.Context, clients *sync.WaitGroup, seed uint64) {
	for i := range httpContenders {
		random := rand.New(rand.NewPCG(seed, uint64(300+i)))
		clients.Go(func() {
			for sleep.For(ctx, lookEvery.pick(random)) {
				l.competeOverHTTP(ctx, random)
			}
		})
	}
	random := rand.New(rand.NewPCG(seed, 399))
	clients.Go(func() {
		link := &link{servers: l.servers}
		defer link.close()
		for sleep.For(ctx, lookEvery.pick(random)) {
			if k, err := link.client(ctx); err == nil && l.competeWithRecipe(ctx, k, random) != nil {
				link.close()
			}
		}
	})
}

// granted is the answer to the holder of a lock.
type granted struct {
	Node  string
	Token int64
}

// competeOverHTTP takes the lock once. Most holders release it, some revoke their lease, and some leave it to expire.
func (l *sharedLock) competeOverHTTP(ctx context.Context, random *rand.Rand) {
	h := &hold{lock: sharedLockPath, era: l.locks.era.Load(), queued: true, asked: time.Now()}
	own, err := l.api.grant(ctx, sharedLeaseTTL)
	if err != nil {
		return
	}
	renewing, stop := context.WithCancel(ctx)
	var renewer sync.WaitGroup
	renewer.Go(func() { own.keepAlive(renewing) })
	answer, ok := l.acquire(ctx, own, h.era, random)
	if ok {
		h.token, h.got = answer.Token, time.Now()
		l.write(ctx, h, answer)
		sleep.For(ctx, rivalHolds.pick(random))
	}
	stop()
	renewer.Wait()
	if !ok {
		return
	}
	h.beliefs = []belief{{promised: own.until(), node: overHTTP}}
	defer l.locks.record(h)
	address := fmt.Sprintf("/lock?path=%s&lease=%s&token=%d", sharedLockPath, own.id, h.token)
	switch random.IntN(16) {
	case 0:
		sleep.For(ctx, time.Until(own.until())+sharedLeaseTTL/2)
		l.write(ctx, h, answer) // it must fail if there is a new holder
		return
	case 1, 2:
		address = "/lease?lease=" + own.id
	}
	h.released = time.Now()
	_ = l.api.call(ctx, http.MethodDelete, address, nil, nil) // or the lease expires
}

// acquire repeats a request until the lease has the lock or has ended. Some requests try once, and some wait for longer than
// the client, which then hangs up. Every request is also sent to a second server, and abandoned there.
func (l *sharedLock) acquire(ctx context.Context, own *lease, era int64, random *rand.Rand) (answer granted, ok bool) {
	for era == l.locks.era.Load() {
		wait := time.Duration(random.IntN(4)) * apiTime / 2
		request := object{"path": sharedLockPath, "lease": own.id, "wait": wait.Milliseconds()}
		abandoned, hangUp := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(20*time.Millisecond))))
		var second sync.WaitGroup
		second.Go(func() { _ = l.api.call(abandoned, http.MethodPost, "/lock", request, nil) })
		err := l.api.call(ctx, http.MethodPost, "/lock", request, &answer)
		second.Wait()
		hangUp()
		if err == nil || errors.Is(err, errNoLease) || !sleep.For(ctx, lookEvery.pick(random)) {
			return answer, err == nil
		}
	}
	return answer, false
}

// write writes the guarded node with the token of a holder.
func (l *sharedLock) write(ctx context.Context, h *hold, as granted) {
	var done struct {
		Results [2]struct{ Stat struct{ Mzxid int64 } }
	}
	ops := []object{{"op": "check", "path": as.Node, "token": as.Token}, {"op": "put", "path": sharedGuardedPath}}
	if l.api.call(ctx, http.MethodPost, "/multi", object{"ops": ops}, &done) == nil {
		h.writes = append(h.writes, done.Results[1].Stat.Mzxid)
	}
}

// competeWithRecipe takes the lock once, as "grove lock" does. After an error the session must end.
func (l *sharedLock) competeWithRecipe(ctx context.Context, k *client.Client, random *rand.Rand) error {
	h := &hold{lock: sharedLockPath, era: l.locks.era.Load(), queued: true, asked: time.Now()}
	waiting, stop := context.WithTimeout(ctx, 4*sessionTime) // a restore can bring back an earlier node of this session
	defer stop()
	held, err := (&recipes.Lock{Client: k, Path: sharedLockPath}).Acquire(waiting)
	if err != nil {
		return err
	}
	h.token, h.got = held.Token(), time.Now()
	defer l.locks.record(h)
	call, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	results, err := k.Multi(call, sdk.Op{Kind: sdk.OpCheck, Path: held.Node(), Version: sdk.AnyVersion},
		sdk.Op{Kind: sdk.OpSetData, Path: sharedGuardedPath, Version: sdk.AnyVersion})
	if err == nil {
		h.writes = append(h.writes, results[1].Stat.Mzxid)
	}
	sleep.For(ctx, rivalHolds.pick(random))
	h.beliefs, h.released = []belief{{promised: k.AliveUntil(), node: "the ZooKeeper protocol"}}, time.Now()
	return held.Release(call)
}
