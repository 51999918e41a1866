package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/nats-io/nats.go"
)

// withSubscriber is the extra kind that publishes its changes. The kind "grove" never gets a NATS client.
const withSubscriber = "grove-subscriber"

// grovesWithSubscriber returns Grove with a plain subscriber of all changes at its first server.
func grovesWithSubscriber(program string) kind {
	k := groves(program)
	k.name, k.extra = withSubscriber, true
	k.attach = func(ctx context.Context, c *cluster) (detach func(), err error) {
		conn, err := nats.Connect("nats://"+c.servers[0].nats, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1))
		if err != nil {
			return nil, err
		}
		heard := make(chan struct{})
		hear := sync.OnceFunc(func() { close(heard) })
		subscription, err := conn.Subscribe("grove.>", func(*nats.Msg) { hear() })
		if err == nil {
			err = errors.Join(subscription.SetPendingLimits(-1, -1), until(ctx, "the subscriber gets a change", func(ctx context.Context) bool {
				_ = c.speaks.write(ctx, c.servers[0].client) // the next attempt writes again
				select {
				case <-heard:
					return true
				case <-ctx.Done():
					return false
				}
			}))
		}
		return conn.Close, err
	}
	return k
}

// inNATSTable returns the task as a row of the table "NATS", which the part "nats" selects.
func (t task) inNATSTable(row string) task {
	t.natsRow, t.extras = row, append(slices.Clip(t.extras), withoutNATS, withSubscriber, withConsumer)
	return t
}

// diskUse returns the megabytes that the files of a server take on the disk.
func (s *server) diskUse() (megabytes float64, err error) {
	err = filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error {
		var stat syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(path, &stat)
		}
		if megabytes += float64(stat.Blocks) * 512 / 1e6; errors.Is(err, fs.ErrNotExist) { // the server has just deleted it
			return nil
		}
		return err
	})
	return megabytes, err
}

// natsTables returns the tables that compare Grove without NATS, without a NATS client, with a subscriber and with a
// durable consumer. If ZooKeeper was not measured, the rates are relative to Grove without a NATS client.
func natsTables(outcomes []*outcome) string {
	kinds := []string{withoutNATS, "grove", withSubscriber, withConsumer}
	const columns = "NATS off | no NATS client | with a subscriber | with a durable consumer"
	base, baseName := "grove", "no NATS client"
	if slices.ContainsFunc(outcomes, func(o *outcome) bool { return len(o.numbers["zookeeper"]) > 0 }) {
		base, baseName = "zookeeper", "ZooKeeper"
	}
	var rates, costs strings.Builder
	for _, o := range outcomes {
		switch {
		case o.task.natsRow == "" || len(o.numbers[withSubscriber])+len(o.numbers[withConsumer]) == 0:
		case o.task.table == memory:
			fmt.Fprintf(&costs, "\n| %s | %s | ZooKeeper |\n|---|---|---|---|---|---|\n", o.task.natsRow, columns)
			for _, metric := range []string{perChange, bytes, diskBytes} {
				fmt.Fprintf(&costs, "| %s |", metric)
				for _, kind := range append(kinds, "zookeeper") {
					fmt.Fprintf(&costs, " %v |", spreadOf(o.numbers[kind][metric]))
				}
				costs.WriteByte('\n')
			}
		default:
			fmt.Fprintf(&rates, "| %s |", o.task.natsRow)
			for _, kind := range kinds {
				fmt.Fprintf(&rates, " %v |", o.ratios(kind, base, rate))
			}
			fmt.Fprintf(&rates, " %s |\n", digits(spreadOf(o.numbers[base][rate]).median))
		}
	}
	text := costs.String()
	if rates.Len() > 0 {
		text = fmt.Sprintf("\n| writes, Grove/%s | %s | %[1]s, per second |\n|---|---|---|---|---|---|\n", baseName, columns) + rates.String() + text
	}
	if text == "" {
		return ""
	}
	return "\n### NATS\n" + text
}
