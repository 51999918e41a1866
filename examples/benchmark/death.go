package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	clientsPerMember = 10
	beforeDeath      = time.Second
	afterDeath       = 3 * time.Second  // a client stops with its first acknowledged write after this time
	deathCallTimeout = 10 * time.Second // longer than the 7 s after which etcd gives up a write
)

// The metrics of a leader's death, which are also the rows of its table.
const (
	lostAtSurvivors   = "clients of the survivors: lost connections"
	failedAtSurvivors = "clients of the survivors: failed calls"
	lostAtLeader      = "clients of the leader: lost connections"
	failedAtLeader    = "clients of the leader: failed calls"
)

// dialFunc opens the next connection of a client.
type dialFunc func(context.Context) (net.Conn, error)

// reconnecting implements protocol.
func (jute) reconnecting(ctx context.Context, servers []string, dial dialFunc) (writer, error) {
	c, err := client.Dial(ctx, client.Config{Servers: servers, Timeout: sessionTimeout,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }})
	write := func() error {
		call, cancel := context.WithTimeout(ctx, deathCallTimeout)
		defer cancel()
		_, err := c.Set(call, "/", value, sdk.AnyVersion)
		return err
	}
	return writer{write: write, close: func() { _ = c.Close() }}, err
}

// reconnecting implements protocol. With one endpoint, the client has one connection at a time.
func (*etcd) reconnecting(ctx context.Context, servers []string, dial dialFunc) (writer, error) {
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) })
	c, err := clientv3.New(clientv3.Config{Endpoints: servers[:1], Context: ctx, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{dialer}})
	write := func() error {
		call, cancel := context.WithTimeout(ctx, deathCallTimeout)
		defer cancel()
		_, err := c.Put(call, "/", string(value))
		return err
	}
	return writer{write: write, close: func() { _ = c.Close() }}, err
}

// deathClient writes through the death of a leader, and counts what it notices.
type deathClient struct {
	writer
	servers []string // the leader is the first
	first   int      // the server at which the client begins

	dials, failed atomic.Int64
}

// dial connects to the client's first server, and with each further call to the next one.
func (d *deathClient) dial(ctx context.Context) (net.Conn, error) {
	turn := d.first + int(d.dials.Add(1)) - 1
	return new(net.Dialer).DialContext(ctx, "tcp", d.servers[turn%len(d.servers)])
}

// writeUntil keeps one write in flight, until one is acknowledged after over has ended.
func (d *deathClient) writeUntil(ctx, over context.Context) error {
	for {
		err := d.write()
		if ctx.Err() != nil || err == nil && over.Err() != nil {
			return err
		}
		if err != nil {
			d.failed.Add(1)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// countLosses returns the metrics. A client counts as one lost connection, however many attempts it has needed.
func countLosses(clients []*deathClient) map[string]float64 {
	numbers := make(map[string]float64)
	for _, d := range clients {
		lost, failed := lostAtSurvivors, failedAtSurvivors
		if d.first == 0 {
			lost, failed = lostAtLeader, failedAtLeader
		}
		numbers[lost] += float64(min(d.dials.Load()-1, 1))
		numbers[failed] += float64(d.failed.Load())
	}
	return numbers
}

// leaderDeath returns the task that kills the leader under clients of all members.
func leaderDeath() task {
	return task{table: deathLosses, name: "lost connections and failed calls", measure: measureDeath}.in("death").also(withEtcd)
}

func measureDeath(ctx context.Context, c *cluster) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	servers, err := c.addresses(ctx)
	if err != nil {
		return nil, err
	}
	clients := make([]*deathClient, clientsPerMember*len(servers))
	for i := range clients {
		d := &deathClient{servers: servers, first: i % len(servers)}
		d.writer, err = c.speaks.reconnecting(ctx, servers, d.dial)
		if err != nil {
			return nil, err
		}
		defer d.close()
		clients[i] = d
	}
	err = together(len(clients), func(i int) error { return clients[i].write() }) // etcd's client connects only now
	if err != nil {
		return nil, err
	}
	over, end := context.WithCancel(ctx)
	written := make(chan error, 1)
	go func() { // ends soon after over
		written <- together(len(clients), func(i int) error { return clients[i].writeUntil(ctx, over) })
	}()
	time.Sleep(beforeDeath)
	leader, err := killLeader(ctx, c, clients)
	time.Sleep(afterDeath)
	end()
	err = errors.Join(err, <-written)
	numbers := countLosses(clients)
	if leader != nil {
		err = errors.Join(err, c.start(leader), c.await(ctx))
	}
	return numbers, err
}

// killLeader kills the leader and returns it, unless something else has already disturbed the clients.
func killLeader(ctx context.Context, c *cluster, clients []*deathClient) (*server, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	if leader.client != clients[0].servers[0] {
		return nil, errors.New("the leader has changed before the kill")
	}
	for metric, count := range countLosses(clients) {
		if count > 0 {
			return nil, fmt.Errorf("%s: %v before the kill", metric, count)
		}
	}
	leader.kill()
	return leader, nil
}

// deathTable returns the table of a leader's death, or "" if that was not measured.
func deathTable(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		if o.task.table != deathLosses || len(o.numbers) == 0 {
			continue
		}
		text += fmt.Sprintf("\n### %s\n\n| %d clients at each of three members | Grove | ZooKeeper | Grove, etcd's clients | etcd |\n|---|---|---|---|---|\n",
			deathLosses.heading, clientsPerMember)
		for _, metric := range []string{lostAtSurvivors, failedAtSurvivors, lostAtLeader, failedAtLeader} {
			text += "| " + metric + " |"
			for _, kind := range []string{"grove", "zookeeper", withEtcd, "etcd"} {
				text += " " + exactSpread(o.numbers[kind][metric]) + " |"
			}
			text += "\n"
		}
	}
	return text
}

// exactSpread returns the median and the range of counts, without rounding.
func exactSpread(counts []float64) string {
	s := spreadOf(counts)
	switch {
	case len(counts) == 0:
		return "–"
	case s.least == s.most:
		return fmt.Sprint(s.median)
	}
	return fmt.Sprintf("%v (%v–%v)", s.median, s.least, s.most)
}
