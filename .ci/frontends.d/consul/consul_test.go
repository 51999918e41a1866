package consul

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

func TestClientsThroughAnUpgradeAndALeadersDeath(t *testing.T) {
	c := startCluster(t)
	c.checkRequests()

	t.Log("Patroni elects a primary")
	port := c.startProxy(c.leader())
	killPrimary := c.startPatroni(1, port)
	c.awaitRole(1, "primary")
	c.startPatroni(2, port)
	c.awaitRole(2, "replica")
	primary := answer(c.client("shop", 1).KV().Get("shop/orders/leader", nil))

	t.Log("locks are kept through an upgrade of the plugin")
	var locks [members]*api.Lock
	var lost [members]<-chan struct{}
	for i := range members { // with the default options, a holder gives up at the first error
		locks[i] = must(c.client("shop", i).LockKey(fmt.Sprint("shop/held/", i)))
		lost[i] = must(locks[i].Lock(nil))
	}
	awaitTurns, stop := c.contend()
	defer stop()
	awaitTurns()
	c.install("second build")
	c.run("grove", "frontend", "restart", "consul")
	awaitTurns()
	if n := c.running(); n != members {
		t.Errorf("%d processes run the new build", n)
	}
	for i := range members {
		select {
		case <-lost[i]:
			t.Errorf("the holder at n%d has lost its lock", i+1)
		default:
			must(0, locks[i].Unlock())
		}
	}

	t.Log("locks do not overlap through the leader's death")
	leader := c.leader()
	c.kill[leader]()
	awaitTurns()
	stop()
	now := answer(c.client("shop", leader+1).KV().Get(primary.Key, nil))
	if now == nil || now.Session != primary.Session || now.CreateIndex != primary.CreateIndex {
		t.Errorf("Patroni's lock was %+v, and is %+v", primary, now)
	}
	c.awaitRole(1, "primary")

	t.Log("Patroni fails over when the primary's session expires")
	killPrimary()
	c.awaitRole(2, "primary")
}

// checkRequests tries a rule, a transaction, a semaphore, another team's token and unsupported requests.
func (c *cluster) checkRequests() {
	refused := func(err error, status int, text string) {
		c.t.Helper()
		if got := fmt.Sprint(err); !strings.Contains(got, fmt.Sprint("code: ", status)) || !strings.Contains(got, text) {
			c.t.Errorf("got %v, want %d with %q", err, status, text)
		}
	}
	shop, bank := c.client("shop", 0), c.client("bank", 1)
	rule := []string{"--path", "/consul/shop/config/**", "--format", "json", "--cel", "new.replicas <= 5"}
	c.run("grove", append([]string{"--user", "shop:secret", "validator", "install", "small", "--message", "too many"}, rule...)...)
	valid := &api.KVPair{Key: "shop/config/web", Flags: 42, Value: []byte(`{"replicas":3}`)}
	must(shop.KV().Put(valid, nil))
	if valid.Session = answer(shop.Session().Create(nil, nil)); !answer(shop.KV().Acquire(valid, nil)) {
		c.t.Error("a valid value cannot be locked")
	}
	_, err := shop.KV().Put(&api.KVPair{Key: valid.Key, Flags: 43, Value: []byte(`{"replicas":9}`)}, nil)
	refused(err, 400, "too many")
	ok, reply, _, err := shop.KV().Txn(api.KVTxnOps{{Verb: api.KVGet, Key: valid.Key}}, nil)
	if !must(ok, err) || reply.Results[0].Flags != 42 || c.run("grove", "get", "/consul/"+valid.Key) != string(valid.Value) {
		c.t.Errorf("the valid value or its flags have changed: %+v", reply.Results)
	}
	c.run("grove", append([]string{"validator", "scan"}, rule...)...)

	if leader := must(c.client("no team", 0).Status().Leader()); leader == "" || leader != must(bank.Status().Leader()) {
		c.t.Errorf("the members do not agree on the leader %q", leader)
	}

	semaphore := must(shop.SemaphorePrefix("shop/slots", 2))
	must(semaphore.Acquire(nil))
	must(0, semaphore.Release())

	must(bank.KV().Put(&api.KVPair{Key: "bank/own"}, nil))
	for _, stranger := range []*api.Client{bank, c.client("no team", 2)} {
		_, _, err = stranger.KV().Get(valid.Key, nil)
		refused(err, 403, "")
		_, err = stranger.Session().Destroy(valid.Session, nil)
		refused(err, 403, "")
	}
	keys, sessions := answer(bank.KV().Keys("", "", nil)), answer(bank.Session().List(nil))
	if !slices.Equal(keys, []string{"bank/own"}) || len(sessions) != 0 {
		c.t.Errorf("the bank sees the keys %q and %d sessions", keys, len(sessions))
	}

	_, _, err = shop.Catalog().Services(nil)
	refused(err, 501, "/v1/catalog/services is not supported")
	_, _, err = shop.KV().Get(valid.Key, &api.QueryOptions{Namespace: "other"})
	refused(err, 400, `"ns" is not supported`)
}

// contend lets two clients of each member take turns with one lock. awaitTurns returns after 30 more turns.
func (c *cluster) contend() (awaitTurns, stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var workers sync.WaitGroup
	var holders, turns atomic.Int64
	for i := range 2 * members {
		client := c.client("shop", i)
		workers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				lock := must(client.LockOpts(&api.LockOptions{Key: "shop/turn", SessionTTL: "10s", LockDelay: time.Second}))
				if held, _ := lock.Lock(ctx.Done()); held == nil { // the member may be down
					continue
				}
				if holders.Add(1) > 1 {
					c.t.Error("two clients hold the lock")
				}
				time.Sleep(30 * time.Millisecond)
				holders.Add(-1)
				turns.Add(1)
				_ = lock.Unlock() // or else its session expires
			}
		})
	}
	awaitTurns = func() {
		goal := turns.Load() + 30
		c.await("turns with the lock", func() bool { return turns.Load() >= goal })
	}
	return awaitTurns, sync.OnceFunc(func() {
		cancel()
		workers.Wait()
		c.t.Logf("%d turns", turns.Load())
	})
}
