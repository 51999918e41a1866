package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// keys is how many keys are read and written, as with grove bench.
const keys = 1000

func key(i int) string { return fmt.Sprintf("/bench-%016x/%07d", 0, i) }

// perConnection is how many sessions of a load share a connection, for etcd's client is made for that: with one each, a
// thousand would cost it more than the server.
const perConnection = 8

// put implements protocol.
func (e *etcd) put(ctx context.Context, servers []string, l load) (measured, error) {
	var clients []*clientv3.Client
	defer func() {
		for _, c := range clients {
			_ = c.Close()
		}
	}()
	shared := cmp.Or(l.shared, perConnection)
	for i := range (l.sessions + shared - 1) / shared {
		c, err := e.connect(ctx, servers[i%len(servers)])
		if err != nil {
			return measured{}, err
		}
		clients = append(clients, c)
	}
	if err := lay(ctx, clients[0]); err != nil {
		return measured{}, err
	}
	switch l.what {
	case "watch":
		return fanOut(ctx, clients, l)
	case "events":
		return flood(ctx, clients, l)
	case "same large":
		return putLarge(ctx, clients, l, 1)
	case "new large":
		return putLarge(ctx, clients, l, 64)
	}
	return pump(l, func(i, _ int) error { return ask(ctx, clients[i%len(clients)], l.what) })
}

// lay makes the keys, unless an earlier load has. So Grove's publisher has no work left when a load of reads begins.
func lay(ctx context.Context, c *clientv3.Client) error {
	const window = 64
	if found, err := c.Get(ctx, key(0), clientv3.WithRange(key(keys)), clientv3.WithCountOnly()); err != nil || found.Count == keys {
		return err
	}
	return together(window, func(i int) error {
		for n := i; n < keys; n += window {
			if _, err := c.Put(ctx, key(n), string(value)); err != nil {
				return err
			}
		}
		return nil
	})
}

// pump has a goroutine for each request that is to be unanswered at a time. Goroutine i makes its request n with ask.
func pump(l load, ask func(i, n int) error) (measured, error) {
	var over atomic.Bool
	times := make([][]time.Duration, l.sessions*l.depth)
	start := time.Now()
	time.AfterFunc(l.duration, func() { over.Store(true) })
	err := together(len(times), func(i int) error {
		for !over.Load() {
			began := time.Now()
			if err := ask(i, len(times[i])); err != nil {
				return err
			}
			times[i] = append(times[i], time.Since(began))
		}
		return nil
	})
	return summary(slices.Concat(times...), start), err
}

func ask(ctx context.Context, c *clientv3.Client, what string) (err error) {
	switch {
	case what == "set" || what == "mixed" && rand.IntN(100) < 10:
		_, err = c.Put(ctx, key(rand.IntN(keys)), string(value))
	case what == "guarded":
		err = putGuarded(ctx, c)
	case what == "linearizable":
		_, err = c.Get(ctx, key(rand.IntN(keys)))
	default:
		_, err = c.Get(ctx, key(rand.IntN(keys)), clientv3.WithSerializable())
	}
	return err
}

// putLarge overwrites a few keys of each session with random values of 256 KiB, which it takes in turn from so many.
func putLarge(ctx context.Context, clients []*clientv3.Client, l load, different int) (measured, error) {
	const keysOfSession = 6
	values, random, buffer := make([]string, different), rand.NewChaCha8([32]byte{}), make([]byte, 256<<10)
	for i := range values {
		_, _ = random.Read(buffer) // never fails
		values[i] = string(buffer)
	}
	return pump(l, func(i, n int) error {
		_, err := clients[i%len(clients)].Put(ctx, key(i*keysOfSession+n%keysOfSession), values[(n*l.sessions+i)%different])
		return err
	})
}

// putGuarded changes the first key if nobody else has since it was read. Like Kubernetes, it reads the key again in the
// transaction that fails, and tries until it succeeds.
func putGuarded(ctx context.Context, c *clientv3.Client) error {
	got, err := c.Get(ctx, key(0))
	if err != nil {
		return err
	}
	for {
		unchanged := clientv3.Compare(clientv3.ModRevision(key(0)), "=", got.Kvs[0].ModRevision)
		txn, err := c.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key(0), string(value))).Else(clientv3.OpGet(key(0))).Commit()
		if err != nil || txn.Succeeded {
			return err
		}
		got = (*clientv3.GetResponse)(txn.Responses[0].GetResponseRange())
	}
}

func summary(times []time.Duration, start time.Time) measured {
	took := time.Since(start)
	if len(times) == 0 {
		return measured{}
	}
	slices.Sort(times)
	return measured{rate: float64(len(times)) / took.Seconds(), start: start, took: took,
		p50: times[len(times)/2], p99: times[len(times)*99/100], p999: times[len(times)*999/1000]}
}

// watchFirstKey spreads watchers of the first key over the clients, and waits until they exist. They end with ctx.
func watchFirstKey(ctx context.Context, clients []*clientv3.Client, watchers int) (watches []clientv3.WatchChan) {
	for i := range watchers {
		watches = append(watches, clients[i%len(clients)].Watch(ctx, key(0), clientv3.WithCreatedNotify()))
	}
	for _, w := range watches {
		<-w // it is there
	}
	return watches
}

// flood has as many watchers as sessions wait for one key, which all clients write without waiting for the watchers. An
// operation is one event at one watcher.
func flood(ctx context.Context, clients []*clientv3.Client, l load) (measured, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	watches := watchFirstKey(ctx, clients, l.sessions)
	times, start := make([][]time.Duration, len(watches)), time.Now()
	write := func(c int) (err error) { // the value is the time of the put
		for n := c; n < l.count && err == nil; n += len(clients) {
			_, err = clients[c].Put(ctx, key(0), strconv.Itoa(int(time.Since(start))))
		}
		return err
	}
	err := together(len(watches)+len(clients), func(i int) error {
		if i >= len(watches) {
			return write(i - len(watches))
		}
		for len(times[i]) < l.count {
			response := <-watches[i]
			if len(response.Events) == 0 {
				return cmp.Or(response.Err(), ctx.Err(), errNoEvents)
			}
			for _, e := range response.Events {
				written, _ := strconv.Atoi(string(e.Kv.Value))
				times[i] = append(times[i], time.Since(start)-time.Duration(written))
			}
		}
		return nil
	})
	return summary(slices.Concat(times...), start), err
}

var errNoEvents = errors.New("a watch has ended before its last event")

// fanOut has as many watchers as sessions wait for one key, and writes it so many times.
func fanOut(ctx context.Context, clients []*clientv3.Client, l load) (measured, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watches := watchFirstKey(ctx, clients, l.sessions)
	var times []time.Duration
	start := time.Now()
	for range l.count {
		began := time.Now()
		got := make([]time.Duration, len(watches))
		arrived := make(chan error, 1)
		go func() {
			arrived <- together(len(watches), func(i int) error {
				response := <-watches[i]
				got[i] = time.Since(began)
				return response.Err()
			})
		}()
		if _, err := clients[0].Put(ctx, key(0), string(value)); err != nil {
			return measured{}, err
		}
		if err := <-arrived; err != nil {
			return measured{}, err
		}
		times = append(times, got...)
	}
	return summary(times, start), nil
}
