package recipes_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// live runs a test with a server, in simulated time.
func live(t *testing.T, test func(t *testing.T, s *clienttest.Server)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, clienttest.Start(t)) })
}

// wait lets simulated time pass.
func wait(d time.Duration) { time.Sleep(d) }

// moment lets all goroutines do what they can.
const moment = 10 * time.Millisecond

// begin runs a call beside the story, and gives it a moment.
func begin(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	wait(moment)
	return result
}

// open is a client on a host, which ends with the test.
func open(t *testing.T, s *clienttest.Server, host string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), s.Config(host))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // the test may have ended the session
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// got is a value that a call returned without an error.
func got[T any](value T, err error) func(t *testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		must(t, err)
		return value
	}
}

// witness sees who holds what at the same time, and what a protected resource would accept.
type witness struct {
	t     *testing.T
	most  int  // holders at once
	fence bool // the tokens of later holders are greater

	mu    sync.Mutex // guards what follows
	holds []*recipes.Hold
	last  int64
	count int
}

// enter notes a new holder. All others but most-1 must know by now that they hold nothing.
func (w *witness) enter(h *recipes.Hold) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.Check() != nil {
		return // lost at once
	}
	w.count++
	if w.fence && h.Token() <= w.last {
		w.t.Errorf("%s has token %d after %d", h.Node(), h.Token(), w.last)
	}
	w.last = h.Token()
	var holding []*recipes.Hold
	for _, other := range w.holds {
		if other.Context().Err() == nil {
			holding = append(holding, other)
		}
	}
	if w.holds = append(holding, h); len(w.holds) > w.most {
		for _, each := range w.holds {
			w.t.Errorf("held at the same time: %s", each.Node())
		}
	}
}

// harm makes faults of all kinds on the host of one client, until ctx ends.
func harm(ctx context.Context, s *clienttest.Server, host string, random *rand.Rand) {
	var mu sync.Mutex // guards random
	number := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	s.Intercept(host, func(kind sdk.OpKind) clienttest.Fault {
		switch number(40) {
		case 0:
			return clienttest.LoseRequest
		case 1:
			return clienttest.LoseReply
		}
		return clienttest.NoFault
	})
	for ctx.Err() == nil {
		wait(time.Duration(number(10_000)) * time.Millisecond)
		s.Cut(host)
		wait(time.Duration(number(15_000)) * time.Millisecond) // the time-out is 10 s
		s.Heal(host)
	}
	s.Intercept(host, nil)
}

// rivals want the same thing again and again, in sessions that expire and on connections that break.
func rivals(t *testing.T, w *witness, acquire func(ctx context.Context, c *client.Client) (*recipes.Hold, error)) {
	t.Helper()
	for seed := range uint64(3) {
		live(t, func(t *testing.T, s *clienttest.Server) {
			w.t, w.holds, w.last = t, nil, 0
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			defer cancel()
			var all sync.WaitGroup
			for i, host := range []string{"a", "b", "c", "d"} {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				all.Go(func() { harm(ctx, s, host, rand.New(rand.NewPCG(seed, uint64(100+i)))) })
				all.Go(func() {
					for ctx.Err() == nil {
						_ = client.Run(ctx, s.Config(host), func(ctx context.Context, c *client.Client) error {
							return compete(ctx, c, w, random, acquire)
						})
					}
				})
			}
			all.Wait()
		})
	}
	if w.count < 30 {
		t.Errorf("only %d holders", w.count)
	}
}

func compete(ctx context.Context, c *client.Client, w *witness, random *rand.Rand,
	acquire func(ctx context.Context, c *client.Client) (*recipes.Hold, error)) error {
	for ctx.Err() == nil {
		patience, cancel := context.WithTimeout(ctx, time.Duration(random.IntN(20_000))*time.Millisecond)
		hold, err := acquire(patience, c)
		cancel()
		if err != nil {
			continue
		}
		w.enter(hold)
		work := time.Duration(random.IntN(2000)) * time.Millisecond
		if random.IntN(4) == 0 {
			work = 30 * time.Second // longer than the session, should it lose its connection
		}
		select {
		case <-hold.Context().Done():
			if !errors.Is(context.Cause(hold.Context()), recipes.ErrLost) {
				w.t.Errorf("the hold ended with %v", context.Cause(hold.Context()))
			}
		case <-time.After(work):
		}
		_ = hold.Release(ctx) // goes on in the background
	}
	return ctx.Err()
}
