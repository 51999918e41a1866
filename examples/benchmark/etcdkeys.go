package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// keyTasks returns the steps that fill one server by etcd's client: first with n keys, and then with earlier values.
func keyTasks(n int) []task {
	keys := func(from, to int) task {
		return memoryAfter(thousands(to)+" keys", func(ctx context.Context, c *clientv3.Client) error {
			if err := putKeys(ctx, c, from, to, n, string(value)); err != nil {
				return err
			}
			return compact(ctx, c)
		})
	}
	history := func(from, to int) task {
		return memoryAfter("and "+thousands(to)+" earlier values", func(ctx context.Context, c *clientv3.Client) error {
			return putKeys(ctx, c, from, to, n, string(value))
		})
	}
	return []task{
		keys(0, n/4), keys(n/4, n/2), keys(n/2, n), history(0, n/2), history(n/2, n), history(n, 2*n),
		memoryAfter("compacted", compact), restartWithKeys(n),
	}
}

// memoryAfter returns a task that does some work, and then reads the server's memory.
func memoryAfter(name string, work func(context.Context, *clientv3.Client) error) task {
	return task{table: etcdMemory, name: name, once: true, measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		if err := newEtcd().with(ctx, c.servers[0].client, func(client *clientv3.Client) error { return work(ctx, client) }); err != nil {
			return nil, err
		}
		megabytes, err := c.memoryAtRest(ctx)
		return map[string]float64{bytes: megabytes}, err
	}}.forEtcdClients("keys")
}

func manyKey(i int) string { return fmt.Sprintf("/keys/%04d/key-%03d", i/1000, i%1000) }

// putKeys writes the keys from one number up to another, modulo n.
func putKeys(ctx context.Context, c *clientv3.Client, from, to, n int, value string) error {
	const writers, perTransaction = 4, 100
	return together(writers, func(writer int) error {
		for first := from + writer*perTransaction; first < to; first += writers * perTransaction {
			var puts []clientv3.Op
			for i := first; i < min(first+perTransaction, to); i++ {
				puts = append(puts, clientv3.OpPut(manyKey(i%n), value))
			}
			if _, err := c.Txn(ctx).Then(puts...).Commit(); err != nil {
				return err
			}
		}
		return nil
	})
}

// compact drops all earlier revisions, and waits until they are gone.
func compact(ctx context.Context, c *clientv3.Client) error {
	now, err := c.Get(ctx, manyKey(0))
	if err == nil {
		_, err = c.Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical())
	}
	return err
}

// restartWithKeys works like restart, but ends only when a linearizable read finds the last key. The frontend of the killed
// server may still answer a serializable one.
func restartWithKeys(n int) task {
	t := restart(n).forEtcdClients("keys")
	restarted := t.measure
	t.table.heading, t.name = etcdMemory.heading, "restart, ms"
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		numbers, err := restarted(ctx, c)
		if err != nil {
			return nil, err
		}
		start := time.Now()
		err = until(ctx, c.name+" has its last key", func(ctx context.Context) bool {
			last, err := newEtcd().get(ctx, c.servers[0].client, manyKey(n-1))
			return err == nil && last.Count == 1
		})
		numbers[p50] += millis(time.Since(start))
		return numbers, err
	}
	return t
}
