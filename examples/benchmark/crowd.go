package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// resident is a client with a session and one ephemeral node.
type resident struct {
	write func(ctx context.Context) error // changes the node
	leave func()                          // ends the session; nil if there is none
}

// errSessionLost is the error of a resident whose session or node is gone.
var errSessionLost = errors.New("the session is lost")

// crowd is the clients of one member.
type crowd []resident

// logInAgain returns the task that kills a member with many clients, which all turn to the other members at once. Role is
// "leader" or "follower". The member stays down.
func logInAgain(clients int, role string) task {
	name := fmt.Sprintf("%s clients of a killed %s work again, ms", thousands(clients), role)
	return task{table: realCrowd, name: name, once: true, measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		victim, err := c.leader(ctx)
		if err != nil {
			return nil, err
		}
		if role != "leader" {
			victim = c.servers[victim.number%len(c.servers)]
		}
		return c.scatter(ctx, victim, clients)
	}}
}

// scatter connects clients to a member, kills it, and measures their return.
func (c *cluster) scatter(ctx context.Context, victim *server, clients int) (map[string]float64, error) {
	others := slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return s == victim })
	var killed atomic.Bool
	all := make(crowd, clients)
	defer all.leave()
	err := all.each(func(i int) (err error) {
		all[i], err = c.secured.join(ctx, i, func(ctx context.Context) (net.Conn, error) {
			if killed.Load() {
				return dialAs(ctx, i, others[rand.IntN(len(others))].client)
			}
			return dialAs(ctx, i, victim.client)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	before, err := c.secured.term(ctx, others[0])
	if err != nil {
		return nil, err
	}
	killed.Store(true)
	start := time.Now()
	victim.kill()
	gone, err := all.write(ctx)
	took := time.Since(start)
	if err != nil {
		return nil, err
	}
	goneLater, err := all.write(ctx) // a session can expire just after its write
	if err != nil {
		return nil, err
	}
	after, err := c.secured.term(ctx, others[0])
	return map[string]float64{allWork: millis(took), lost: float64(max(gone, goneLater)), elections: float64(after - before)}, err
}

// each calls do for every client, 256 at a time.
func (all crowd) each(do func(i int) error) error {
	const workers = 256
	return together(workers, func(worker int) (err error) {
		for i := worker; i < len(all) && err == nil; i += workers {
			err = do(i)
		}
		return err
	})
}

// write returns when each client has written or has lost its session, and counts the latter. It fails after three timeouts.
func (all crowd) write(ctx context.Context) (gone int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*sessionTimeout)
	defer cancel()
	results := make([]error, len(all))
	_ = together(len(all), func(i int) error { // results has the errors
		for {
			results[i] = all[i].write(ctx)
			if results[i] == nil || errors.Is(results[i], errSessionLost) || ctx.Err() != nil {
				return nil
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	for i, result := range results {
		if errors.Is(result, errSessionLost) {
			gone++
		} else if result != nil {
			return gone, fmt.Errorf("client %d does not work again: %w", i, result)
		}
	}
	return gone, nil
}

// leave ends all sessions.
func (all crowd) leave() {
	_ = all.each(func(i int) error { // returns no error
		if all[i].leave != nil {
			all[i].leave()
		}
		return nil
	})
}
