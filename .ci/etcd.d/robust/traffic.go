package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	requestsPerSecond = 300
	requestTimeout    = time.Second // shorter than most faults, so that many writes get no answer
)

var kinds = map[string]traffic.Traffic{"etcd": traffic.EtcdPutDeleteLease, "kubernetes": traffic.Kubernetes}

// history is what the clients have seen.
type history struct {
	etcd      []report.ClientReport
	zookeeper report.ClientReport
	log       []revision

	highestCompaction int64 // that a client has asked for
	highestCompacted  int64 // that a member has reported
}

// load is all clients of a run. Their goroutines end with finish or close.
type load struct {
	members   []*member
	endpoints []string
	clients   *client.ClientSet
	witness   *witness
	zookeeper *zookeeperClient

	stopWriting, stopWatching context.CancelFunc
	writing, watching         sync.WaitGroup
	highestCompaction         int64 // belongs to the goroutine of compact while that runs
}

// startTraffic starts the clients. The load must be closed, also after an error.
func startTraffic(ctx context.Context, c *cluster, name string) (*load, error) {
	traffic.RequestTimeout = requestTimeout
	ids, began := identity.NewIDProvider(), time.Now()
	l := &load{members: c.members, clients: client.NewSet(ids, began), witness: newWitness(began)}
	var watching, writing context.Context
	watching, l.stopWatching = context.WithCancel(ctx)
	writing, l.stopWriting = context.WithCancel(ctx)
	var servers []string
	for _, m := range c.members {
		l.endpoints, servers = append(l.endpoints, m.etcd), append(servers, m.zookeeper)
		watcher, err := l.clients.NewClient([]string{m.etcd})
		if err != nil {
			return l, err
		}
		l.watching.Go(func() { l.witness.follow(watching, m.name, watcher) })
	}
	first, err := l.clients.NewClient(l.endpoints)
	if err == nil {
		_, err = first.Get(ctx, "key") // shows the model that there are no keys
	}
	if err != nil {
		return l, err
	}
	l.writing.Go(func() { l.compact(writing, first) })

	kind, limit := kinds[name], rate.NewLimiter(requestsPerSecond, requestsPerSecond)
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
		traffic.SimulateWatchTraffic(writing, &l.writing, &traffic.WatchDefault, l.endpoints, l.clients, kind, traffic.RunWatchLoopParam{
			Config: traffic.WatchDefault, QPSLimiter: limit, KeyStore: keys, Storage: objects, Finish: writing.Done(), Logger: zap.NewNop(),
		}),
	)
}

// compact takes the place of the compactors of etcd's tests, because the witness must have a revision before it goes. Like
// that of Kubernetes, it compares the version of a key first. It also asks for revisions that are gone or far ahead.
//
// It never asks for one between a compaction without an answer and the one before, so no answer depends on that outcome.
func (l *load) compact(ctx context.Context, c *client.RecordingClient) {
	const key, farAhead = "compact_rev_key", 1 << 40
	for version, acknowledged := int64(0), int64(0); pause(ctx, traffic.CompactionDefault.Period); {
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
		if fresh := l.witness.complete() - l.highestCompaction; fresh > 0 && rand.IntN(4) > 0 {
			l.highestCompaction += 1 + rand.Int64N(fresh)
			if _, err := c.Compact(limited, l.highestCompaction); err == nil {
				acknowledged = l.highestCompaction
			}
		} else if acknowledged > 0 {
			_, _ = c.Compact(limited, acknowledged+farAhead*rand.Int64N(2)) // the model judges the error
		}
		cancel()
	}
}

// finish stops the traffic, makes a last write, and waits until the watch at every member has it.
func (l *load) finish(ctx context.Context) (*history, error) {
	l.stopWriting()
	l.writing.Wait()
	c, err := l.clients.NewClient(l.endpoints)
	if err != nil {
		return nil, err
	}
	var last *clientv3.PutResponse
	if err := until(ctx, "the last write succeeds", func() bool {
		last, err = c.Put(ctx, "last", strconv.Itoa(l.clients.IdentityProvider().NewRequestID()))
		return err == nil
	}); err != nil {
		return nil, err
	}
	for _, m := range l.members {
		if err := l.witness.awaitAt(ctx, m.name, last.Header.Revision); err != nil {
			return nil, fmt.Errorf("%w: %w", errRefused, err)
		}
	}
	l.close()
	return &history{
		etcd: l.clients.Reports(), zookeeper: l.zookeeper.report, log: l.witness.log(),
		highestCompaction: l.highestCompaction, highestCompacted: l.witness.compacted,
	}, nil
}

func (l *load) close() {
	l.stopWriting()
	l.stopWatching()
	l.writing.Wait()
	l.watching.Wait()
	l.clients.Close()
}
