package main

import (
	"context"
	"time"
)

// connect opens sessions, sees what they cost while they are idle, and ends them.
func connect(sessions int, idle time.Duration) task {
	return task{table: memory, name: "open " + thousands(sessions) + " sessions",
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			s := c.servers[0]
			var open held
			numbers, err := c.timed(sessions, func() (err error) {
				open, err = c.speaks.hold(ctx, []string{s.client}, sessions)
				return err
			})
			if open != nil {
				defer open.end()
			}
			if err != nil {
				return nil, err
			}
			return idling(ctx, s, open, idle, numbers)
		}}
}

// idling adds what a server takes that has nothing to do but keep sessions.
func idling(ctx context.Context, s *server, open held, idle time.Duration, numbers map[string]float64) (map[string]float64, error) {
	pids := s.processes()
	before, err := spent(pids)
	if err != nil {
		return nil, err
	}
	if err := open.stay(ctx, idle); err != nil {
		return nil, err
	}
	after, err := spent(pids)
	if err != nil {
		return nil, err
	}
	now, err := s.resident()
	numbers[bytes] = now / 1e6
	numbers[busy] = 100 * float64(after-before) / float64(idle)
	return numbers, err
}

// fill creates many nodes, and reads what they have cost the server when it has finished its work.
func fill(nodes int) task {
	return task{table: memory, name: "create " + thousands(nodes) + " nodes", once: true,
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			var numbers map[string]float64
			u, err := c.usageDuring(func() (err error) {
				if numbers, err = c.timed(nodes, func() error { return c.speaks.fill(ctx, c.servers[0].client, nodes) }); err == nil {
					numbers[bytes], err = c.memoryAtRest(ctx)
				}
				return err
			})
			if err != nil {
				return nil, err
			}
			numbers[perChange] = float64((u[len(u)-1].spent - u[0].spent).Microseconds()) / float64(nodes)
			numbers[diskBytes], err = c.servers[0].diskUse()
			return numbers, err
		}}.inNATSTable(thousands(nodes) + " creates on one server")
}

// memoryAtRest returns the megabytes of the first server, when that has finished its work and rested for a moment.
func (c *cluster) memoryAtRest(ctx context.Context) (float64, error) {
	if err := c.settled(ctx); err != nil {
		return 0, err
	}
	if err := rest(ctx, 5*time.Second); err != nil {
		return 0, err
	}
	resident, err := c.servers[0].resident()
	return resident / 1e6, err
}

// restart kills a full server and starts it again.
func restart(nodes int) task {
	return task{table: waits, name: "restart with " + thousands(nodes) + " nodes",
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			s := c.servers[0]
			s.kill()
			start := time.Now()
			if err := c.start(s); err != nil {
				return nil, err
			}
			err := c.answers(ctx, s)
			return map[string]float64{p50: millis(time.Since(start))}, err
		}}
}

// failover kills the leader, and has a client who knows the others write as soon as anybody takes it.
func failover() task {
	return task{table: waits, name: "failover",
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			servers, err := c.addresses(ctx)
			if err != nil {
				return nil, err
			}
			leader, err := c.leader(ctx)
			if err != nil {
				return nil, err
			}
			leader.kill()
			start := time.Now()
			if err := c.writable(ctx, servers[1:]); err != nil {
				return nil, err
			}
			took := time.Since(start)
			if err := c.start(leader); err != nil {
				return nil, err
			}
			return map[string]float64{p50: millis(took)}, c.await(ctx)
		}}
}

// writable asks one server after the other, a quarter of a second each at most, until one has written.
func (c *cluster) writable(ctx context.Context, servers []string) error {
	next := 0
	return until(ctx, c.name+" writes again", func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		defer cancel()
		next++
		return c.speaks.write(ctx, servers[next%len(servers)]) == nil
	})
}
