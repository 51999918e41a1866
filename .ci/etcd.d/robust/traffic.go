package main

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	requestsPerSecond = 200
	requestTimeout    = 2 * time.Second // longer than an election, and shorter than most faults
)

var kinds = map[string]traffic.Traffic{"etcd": traffic.EtcdPutDeleteLease, "kubernetes": traffic.Kubernetes}

// history is what the clients have seen.
type history struct {
	etcd      []report.ClientReport
	zookeeper report.ClientReport
	log       []revision
	outages   []outage
	renewals  *renewals
}

// etcdOperations returns the operations of all of etcd's clients.
func (h *history) etcdOperations() iter.Seq[porcupine.Operation] {
	return func(yield func(porcupine.Operation) bool) {
		for _, r := range h.etcd {
			for _, op := range r.KeyValue {
				if !yield(op) {
					return
				}
			}
		}
	}
}

// load is all clients of a run. Their goroutines end with finish or close.
type load struct {
	members   []*member
	endpoints []string
	direct    map[*member]*client.RecordingClient // for the witness and for writeAt
	clients   *client.ClientSet
	witness   *witness
	zookeeper *zookeeperClient
	renewals  *renewals

	stopWriting, stopWatching context.CancelFunc
	writing, watching         sync.WaitGroup
}

// startTraffic starts the clients. The load must be closed, also after an error.
func startTraffic(ctx context.Context, c *cluster, o options) (*load, error) {
	traffic.RequestTimeout = requestTimeout
	ids, began := identity.NewIDProvider(), time.Now()
	l := &load{members: c.members, clients: client.NewSet(ids, began), witness: newWitness(began)}
	l.direct = map[*member]*client.RecordingClient{}
	var watching, writing context.Context
	watching, l.stopWatching = context.WithCancel(ctx)
	writing, l.stopWriting = context.WithCancel(ctx)
	var servers []string
	for _, m := range c.members {
		l.endpoints, servers = append(l.endpoints, m.Etcd), append(servers, m.ZooKeeper)
		watcher, err := l.clients.NewClient([]string{m.Etcd})
		if err != nil {
			return l, err
		}
		l.direct[m] = watcher
		l.watching.Go(func() { l.witness.follow(watching, m.ID, watcher) })
	}
	first, err := l.clients.NewClient(l.endpoints)
	if err == nil {
		_, err = first.Get(ctx, "key") // shows the model that there are no keys
	}
	if err != nil {
		return l, err
	}
	l.writing.Go(func() { l.compact(writing, first, o.keep) })
	for _, m := range c.members {
		reader, err := l.clients.NewClient([]string{m.Etcd})
		if err != nil {
			return l, err
		}
		l.writing.Go(func() { l.read(writing, reader, o.keep) })
	}
	if l.renewals, err = startRenewals(writing, &l.writing, l.endpoints); err != nil {
		return l, err
	}

	kind, limit := kinds[o.traffic], rate.NewLimiter(requestsPerSecond, requestsPerSecond)
	watches := traffic.WatchDefault
	watches.MemberClientCount, watches.ClusterClientCount = 3, 1
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	pick := keys.GetKey
	if kind.ExpectUniqueRevision() {
		pick = func() string { key, _ := objects.PickRandom(); return key }
	}
	l.zookeeper = newZookeeperClient(ids, began)
	if err := l.zookeeper.start(writing, &l.writing, servers, pick); err != nil {
		return l, err
	}
	return l, errors.Join(
		traffic.SimulateKeyValueTraffic(writing, &l.writing, &traffic.KeyValueHigh, l.endpoints, l.clients, kind, traffic.RunTrafficLoopParam{
			QPSLimiter: limit, IDs: ids, LeaseIDStorage: identity.NewLeaseIDStorage(), KeyStore: keys, Storage: objects,
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(3), Finish: writing.Done(),
		}),
		traffic.SimulateWatchTraffic(writing, &l.writing, &watches, l.endpoints, l.clients, kind, traffic.RunWatchLoopParam{
			Config: watches, QPSLimiter: limit, KeyStore: keys, Storage: objects, Finish: writing.Done(), Logger: zap.NewNop(),
		}),
	)
}

// compact takes the place of the compactors of etcd's tests, because the witness must have a revision before it goes. Like
// that of Kubernetes, it compares the version of a key first. It also asks for revisions that are gone or far ahead.
//
// It never asks for one between a compaction without an answer and the one before, so no answer depends on that outcome.
func (l *load) compact(ctx context.Context, c *client.RecordingClient, keep int64) {
	const key, farAhead = "compact_rev_key", 1 << 40
	var version, highest, acknowledged int64
	for pause(ctx, traffic.CompactionDefault.Period) {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		put := clientv3.OpPut(key, strconv.Itoa(l.clients.IdentityProvider().NewRequestID()))
		txn, err := c.Txn(limited).If(clientv3.Compare(clientv3.Version(key), "=", version)).Then(put).Else(clientv3.OpGet(key)).Commit()
		if err == nil && txn.Succeeded {
			version++
		} else if err == nil {
			for _, kv := range txn.Responses[0].GetResponseRange().GetKvs() {
				version = kv.Version
			}
		}
		if fresh := l.witness.complete() - keep - highest; fresh > 0 && rand.IntN(4) > 0 {
			highest += 1 + rand.Int64N(fresh)
			if _, err := c.Compact(limited, highest); err == nil {
				acknowledged = highest
			}
		} else if acknowledged > 0 {
			_, _ = c.Compact(limited, acknowledged+farAhead*rand.Int64N(2)) // the model judges the error
		}
		cancel()
	}
}

// read keeps reading at one member, now and then at an earlier revision. The other clients of a member that is cut off all
// wait for their writes, so this one gives up early, and asks while the member may still take itself for the leader.
func (l *load) read(ctx context.Context, c *client.RecordingClient, keep int64) {
	for pause(ctx, 40*time.Millisecond) {
		var revision int64
		if rand.IntN(4) == 0 {
			revision = max(1, l.witness.complete()-rand.Int64N(keep+20))
		}
		limited, cancel := context.WithTimeout(ctx, requestTimeout/10)
		_, _ = c.Range(limited, "probe", "", revision, 0, false) // the model judges the answer
		cancel()
	}
}

// elapsed returns the time of the history.
func (l *load) elapsed() time.Duration { return time.Since(l.clients.BaseTime()) }

// writeAt puts a key at a member until that succeeds, and returns the revision.
func (l *load) writeAt(ctx context.Context, m *member) (revision int64, err error) {
	err = until(ctx, "a write succeeds at "+m.ID, func() bool {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		put, err := l.direct[m].Put(ctx, "probe", strconv.Itoa(l.clients.IdentityProvider().NewRequestID()))
		if err == nil {
			revision = put.Header.Revision
		}
		return err == nil
	})
	return revision, err
}

// awaitWrites waits until a write has succeeded at every member, and one of the ZooKeeper client.
func (l *load) awaitWrites(ctx context.Context) error {
	before := l.zookeeper.acknowledged.Load()
	for _, m := range l.members {
		if _, err := l.writeAt(ctx, m); err != nil {
			return err
		}
	}
	return until(ctx, "the ZooKeeper client writes again", func() bool { return l.zookeeper.acknowledged.Load() > before })
}

// finish stops the traffic, makes a last write, and waits until the watch at every member has received it.
func (l *load) finish(ctx context.Context) (*history, error) {
	l.stopWriting()
	l.writing.Wait()
	last, err := l.writeAt(ctx, l.members[0])
	if err != nil {
		return nil, err
	}
	for _, m := range l.members {
		if err := l.witness.awaitAt(ctx, m.ID, last); err != nil {
			return nil, err
		}
	}
	if err := l.renewals.awaitEnds(ctx); err != nil {
		return nil, err
	}
	l.close()
	return &history{renewals: l.renewals, etcd: l.clients.Reports(), zookeeper: l.zookeeper.report, log: l.witness.log()}, nil
}

func (l *load) close() {
	l.stopWriting()
	l.stopWatching()
	l.writing.Wait()
	l.watching.Wait()
	l.clients.Close()
	if l.renewals != nil {
		l.renewals.close()
	}
}
