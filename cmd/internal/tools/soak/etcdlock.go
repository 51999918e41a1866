package soak

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	etcdLockName   = "/soak-lock"
	etcdLeaseTTL   = 5 * time.Second
	etcdContenders = 3
)

type etcdConn = grpc.ClientConnInterface

// callEtcd makes calls over a new connection to the node's port for etcd's clients, and hangs up after the timeout.
func (n *node) callEtcd(ctx context.Context, timeout time.Duration, calls func(context.Context, etcdConn) error) error {
	conn, err := grpc.NewClient(n.Etcd, grpc.WithTransportCredentials(credentials.NewTLS(n.AdminTLS())), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return calls(ctx, conn)
}

// etcdLock is a lock of etcd's Lock service. A contender abandons its request at one server, and repeats it at another.
type etcdLock struct{ locks *locks }

// start starts the clients, which run until ctx ends.
func (l etcdLock) start(ctx context.Context, clients *sync.WaitGroup) {
	for range etcdContenders {
		clients.Go(func() {
			for sleep.For(ctx, lookEvery.most) {
				_ = l.anyNode().callEtcd(ctx, etcdLeaseTTL, l.compete) // after an error the lease expires
			}
		})
	}
}

func (l etcdLock) anyNode() *node { return l.locks.nodes[rand.N(len(l.locks.nodes))] }

// compete takes the lock once. Its token is the revision that has created its key.
func (l etcdLock) compete(ctx context.Context, conn etcdConn) error {
	h := &hold{lock: etcdLockName, era: l.locks.era.Load(), asked: time.Now()}
	own, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(etcdLeaseTTL.Seconds())})
	if err != nil {
		return err
	}
	request := &v3lockpb.LockRequest{Name: []byte(etcdLockName), Lease: own.ID}
	_ = l.anyNode().callEtcd(ctx, rand.N(500*time.Millisecond), func(ctx context.Context, first etcdConn) error {
		_, err := v3lockpb.NewLockClient(first).Lock(ctx, request)
		return err
	})
	held, err := v3lockpb.NewLockClient(conn).Lock(ctx, request)
	if err != nil {
		return err
	}
	key, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: held.Key, Revision: held.Header.Revision})
	if err != nil {
		return err
	}
	h.got = time.Now()
	if len(key.Kvs) > 0 { // a lock without its key has the token 0, and fails the check of fencing
		h.token = key.Kvs[0].CreateRevision
	}
	sleep.For(ctx, rand.N(time.Second))
	h.beliefs, h.released = []belief{{promised: h.asked.Add(etcdLeaseTTL), node: overEtcd}}, time.Now()
	l.locks.record(h)
	_, err = pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: own.ID})
	return err
}

const overEtcd = "etcd's Lock service" // in place of a server's name
