package recipes_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func TestSemaphoreUnderFaults(t *testing.T) {
	for _, layout := range []recipes.Layout{recipes.Curator, recipes.Kazoo} {
		rivals(t, &witness{most: 2}, func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
			return (&recipes.Semaphore{Client: c, Path: "/s", Limit: 2, Layout: layout}).Acquire(ctx)
		})
	}
}

func TestSemaphoreTry(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		semaphore := recipes.Semaphore{Client: open(t, s, "a"), Path: "/s", Limit: 2}
		one, two := got(semaphore.Try(t.Context()))(t), got(semaphore.Try(t.Context()))(t)
		if _, err := semaphore.Try(t.Context()); !errors.Is(err, recipes.ErrTaken) {
			t.Errorf("a third lease of two: %v", err)
		}
		must(t, one.Release(t.Context()))
		wait(time.Second) // until the lease of the failed attempt is gone
		three := got(semaphore.Try(t.Context()))(t)
		must(t, two.Release(t.Context()))
		must(t, three.Release(t.Context()))
	})
}

func TestBarrier(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		a, b := recipes.Barrier{Client: open(t, s, "a"), Path: "/x/barrier"}, recipes.Barrier{Client: open(t, s, "b"), Path: "/x/barrier"}
		must(t, b.Wait(t.Context())) // not set
		s.LoseReplies("a", sdk.OpCreate, sdk.OpDelete)
		must(t, a.Set(t.Context()))
		must(t, a.Set(t.Context()))
		var passed atomic.Bool
		go func() {
			if err := b.Wait(t.Context()); err != nil {
				t.Error(err)
			}
			passed.Store(true)
		}()
		wait(time.Minute)
		if passed.Load() {
			t.Error("passed the barrier")
		}
		must(t, a.Lift(t.Context()))
		wait(time.Second)
		if !passed.Load() {
			t.Error("waits, though the barrier is lifted")
		}
	})
}

// Three programs begin together and end together, and one that has died holds up nobody.
func TestDoubleBarrier(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		var inside, most atomic.Int32
		var all sync.WaitGroup
		for i, host := range []string{"a", "b", "c"} {
			b := recipes.DoubleBarrier{Client: open(t, s, host), Path: "/b", Count: 3}
			all.Go(func() {
				wait(time.Duration(i) * time.Second)
				begun := time.Now()
				hold, err := b.Enter(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				if took, want := time.Since(begun).Round(time.Second), time.Duration(2-i)*time.Second; took != want {
					t.Errorf("%s entered after %v, want %v", host, took, want)
				}
				most.Store(max(most.Load(), inside.Add(1)))
				if host == "c" {
					s.Cut(host) // it dies
					return
				}
				wait(time.Duration(i+1) * time.Second)
				inside.Add(-1)
				if err := b.Leave(t.Context(), hold); err != nil {
					t.Error(err)
				}
				if inside.Load() != 1 {
					t.Errorf("%s has left, and %d are inside", host, inside.Load()-1)
				}
			})
		}
		all.Wait()
		if most.Load() != 3 {
			t.Errorf("%d were inside together", most.Load())
		}
	})
}

// Both members pass, whichever request or reply of one of them is lost, and no node stays.
func TestDoubleBarrierSurvivesAFaultAtEveryStep(t *testing.T) {
	for _, fault := range []clienttest.Fault{clienttest.LoseRequest, clienttest.LoseReply} {
		for _, victim := range []string{"a", "b"} {
			for step, reached := int32(1), true; reached; step++ {
				live(t, func(t *testing.T, s *clienttest.Server) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					var requests atomic.Int32
					s.Intercept(victim, func(kind sdk.OpKind) clienttest.Fault {
						if kind != sdk.OpPing && requests.Add(1) == step {
							return fault
						}
						return clienttest.NoFault
					})
					var all sync.WaitGroup
					for i, host := range []string{"a", "b"} {
						b := recipes.DoubleBarrier{Client: open(t, s, host), Path: "/b", Count: 2}
						all.Go(func() {
							wait(time.Duration(i) * time.Second)
							hold, err := b.Enter(ctx)
							if err == nil {
								err = b.Leave(ctx, hold)
							}
							if err != nil {
								t.Errorf("fault %d at request %d of %s: %s: %v", fault, step, victim, host, err)
							}
						})
					}
					all.Wait()
					reached = requests.Load() >= step
					left, _, err := open(t, s, "c").Children(ctx, "/b")
					if len(left) > 0 || err != nil && !errors.Is(err, sdk.CodeNoNode) {
						t.Errorf("fault %d at request %d of %s: %v stay; error %v", fault, step, victim, left, err)
					}
				})
			}
		}
	}
}

func TestCounter(t *testing.T) {
	for _, layout := range []recipes.Layout{recipes.Curator, recipes.Kazoo} {
		live(t, func(t *testing.T, s *clienttest.Server) {
			var all sync.WaitGroup
			for _, host := range []string{"a", "b", "c"} {
				n := recipes.Counter{Client: open(t, s, host), Path: "/n", Layout: layout}
				all.Go(func() {
					for range 50 {
						if _, err := n.Add(t.Context(), 2); err != nil {
							t.Error(err)
						}
					}
				})
			}
			all.Wait()
			n := recipes.Counter{Client: open(t, s, "d"), Path: "/n", Layout: layout}
			if sum := got(n.Get(t.Context()))(t); sum != 300 {
				t.Errorf("%d, want 300", sum)
			}
			s.LoseReplies("d", sdk.OpSetData)
			if _, err := n.Add(t.Context(), 1); !errors.Is(err, client.ErrUnknownOutcome) {
				t.Errorf("a lost reply: %v", err)
			}
			lost := false
			s.Intercept("d", func(kind sdk.OpKind) clienttest.Fault {
				if kind != sdk.OpSetData || lost {
					return clienttest.NoFault
				}
				lost = true
				return clienttest.LoseRequest
			})
			if sum := got(n.Add(t.Context(), 1))(t); sum != 302 {
				t.Errorf("after a lost request %d, want 302", sum)
			}
		})
	}
}

func TestIDsAreUnique(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		var mu sync.Mutex
		seen := map[int64]bool{}
		var all sync.WaitGroup
		for _, host := range []string{"a", "b", "c"} {
			ids := recipes.IDs{Counter: recipes.Counter{Client: open(t, s, host), Path: "/ids"}, Block: 10}
			all.Go(func() {
				last := int64(0)
				for i := range 105 {
					if i%20 == 0 {
						s.LoseReplies(host, sdk.OpSetData)
					}
					id, err := ids.Next(t.Context())
					if err != nil {
						t.Error(err)
					}
					mu.Lock()
					if seen[id] || id <= last {
						t.Errorf("%d after %d, seen: %v", id, last, seen[id])
					}
					seen[id], last = true, id
					mu.Unlock()
				}
			})
		}
		all.Wait()
	})
}
