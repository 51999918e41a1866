package recipes_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// foreigner makes the node of a contender as another library does.
func foreigner(t *testing.T, c *client.Client, path string, mode sdk.CreateMode) (leave func()) {
	t.Helper()
	node := got(c.CreateParents(t.Context(), path, nil, mode, nil))(t)
	return func() {
		must(t, c.Delete(t.Context(), node, sdk.AnyVersion))
		wait(time.Second)
	}
}

// contend begins an acquisition, and gives it time to join the queue. The channel receives the hold.
func contend(t *testing.T, acquire func(context.Context) (*recipes.Hold, error)) chan *recipes.Hold {
	holds := make(chan *recipes.Hold, 1)
	go func() {
		hold, err := acquire(t.Context())
		if err != nil {
			t.Error(err)
		}
		holds <- hold
	}()
	wait(time.Second)
	return holds
}

func children(t *testing.T, c *client.Client, path string) []string {
	t.Helper()
	names, _, err := c.Children(t.Context(), path)
	if !errors.Is(err, sdk.CodeNoNode) {
		must(t, err)
	}
	return names
}

// A contender that has met another layout warns once, and gets a node that the other library sees, whatever reply it loses.
func TestLockWaitsForAnotherLayout(t *testing.T) {
	for _, test := range []struct {
		foreign, twin string
		own, other    recipes.Layout
		reader        bool
	}{
		{"a__lock__", "__lock__", recipes.Curator, recipes.Kazoo, false},
		{"a__lock__", "__rlock__", recipes.Curator, recipes.Kazoo, true},
		{"_c_a-lock-", "-lock-", recipes.Kazoo, recipes.Curator, false},
		{"_c_a-__WRIT__", "__READ__", recipes.Kazoo, recipes.Curator, true},
		{"_c_a-latch-", "-latch-", recipes.Curator, recipes.CuratorLatch, false},
	} {
		live(t, func(t *testing.T, s *clienttest.Server) {
			a, b := open(t, s, "a"), open(t, s, "b")
			leave := foreigner(t, b, "/l/"+test.foreign, sdk.ModeEphemeralSequential)
			warnings := make(chan *recipes.LayoutError, 10)
			warn := func(e *recipes.LayoutError) { warnings <- e }
			lock := &recipes.Lock{Client: a, Path: "/l", Layout: test.own, Warn: warn}
			if test.reader {
				lock = recipes.ReadWriteLock{Client: a, Path: "/l", Layout: test.own, Warn: warn}.Reader()
			}
			s.LoseReplies("a", sdk.OpMulti)
			holds := contend(t, lock.Acquire)
			wait(time.Minute)
			if all := got(lock.Contenders(t.Context()))(t); len(holds) > 0 || len(all) != 2 {
				t.Errorf("%+v: %d holders, contenders %v", test, len(holds), all)
			}
			leave()
			hold := <-holds
			if names := children(t, b, "/l"); len(names) != 2 || !strings.Contains(strings.Join(names, " "), test.twin) {
				t.Errorf("%+v: the holder has the nodes %v", test, names)
			}
			if all := got(lock.Contenders(t.Context()))(t); all[0].Token != hold.Token() || all[0].Shared != test.reader {
				t.Errorf("%+v: contenders %v, token %d", test, all, hold.Token())
			}
			if len(warnings) != 1 || (<-warnings).Layout != test.other {
				t.Errorf("%+v: wrong warnings", test)
			}
			must(t, hold.Release(t.Context()))
			if names := children(t, b, "/l"); len(names) > 0 {
				t.Errorf("%+v: left behind: %v", test, names)
			}
		})
	}
}

// kazoo arrives last and takes the lock. The holder warns. Those who wait move behind kazoo, and keep their order.
func TestContenderOfAnotherLayoutArrivesLater(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		var warnings atomic.Int32
		lock := &recipes.Lock{Client: open(t, s, "a"), Path: "/l", Warn: func(*recipes.LayoutError) { warnings.Add(1) }}
		first := got(lock.Acquire(t.Context()))(t)
		second, third := contend(t, lock.Acquire), contend(t, lock.Acquire)
		leave := foreigner(t, open(t, s, "b"), "/l/a__lock__", sdk.ModeEphemeralSequential)
		if wait(time.Second); warnings.Load() != 1 {
			t.Errorf("%d warnings, want that of the holder", warnings.Load())
		}
		must(t, first.Release(t.Context()))
		wait(time.Second)
		if all := got(lock.Contenders(t.Context()))(t); len(second)+len(third) > 0 || !strings.HasPrefix(all[0].Node, "/l/a__lock__") {
			t.Fatalf("kazoo is not the only holder: %v", all)
		}
		if leave(); len(second) != 1 || len(third) != 0 {
			t.Fatal("the order has changed")
		}
		must(t, (<-second).Release(t.Context()))
		must(t, (<-third).Release(t.Context()))
	})
}

// A reader of kazoo 2.8 waits for the writers behind it too. They step out of its sight, and still wait for it.
func TestWritersDoNotDeadlockWithAKazooReader(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		c := open(t, s, "a")
		leave := foreigner(t, c, "/l/a__rlock__", sdk.ModeEphemeralSequential)
		lock := &recipes.Lock{Client: c, Path: "/l", Warn: func(*recipes.LayoutError) {}}
		first, second := contend(t, lock.Acquire), contend(t, lock.Acquire)
		wait(time.Minute)
		if names := children(t, c, "/l"); len(first)+len(second) > 0 || strings.Contains(strings.Join(names, " "), "__lock__") {
			t.Fatalf("%d holders beside the reader; nodes %v", len(first)+len(second), names)
		}
		leave()
		must(t, (<-first).Release(t.Context()))
		must(t, (<-second).Release(t.Context()))
	})
}

// A contender gives up while it does not know whether it has queued again.
func TestAbandonedContenderLeavesNoTwin(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		a, b := open(t, s, "a"), open(t, s, "b")
		foreigner(t, b, "/l/a__lock__", sdk.ModeEphemeralSequential)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.Intercept("a", func(kind sdk.OpKind) clienttest.Fault {
			if kind != sdk.OpMulti {
				return clienttest.NoFault
			}
			cancel()
			return clienttest.LoseReply
		})
		if _, err := (&recipes.Lock{Client: a, Path: "/l", Warn: func(*recipes.LayoutError) {}}).Acquire(ctx); err == nil {
			t.Error("got the lock")
		}
		wait(time.Minute)
		if names := children(t, b, "/l"); len(names) != 1 {
			t.Errorf("left behind: %v", names)
		}
	})
}

// Each layout of a semaphore counts the leases of the other. Of two that wait, the older goes first.
func TestSemaphoreCountsBothLayouts(t *testing.T) {
	for _, lease := range []string{"/s/" + strings.Repeat("a", 32), "/s/leases/_c_a-lease-0000000000"} {
		for _, layouts := range [][]recipes.Layout{{recipes.Curator, recipes.Kazoo}, {recipes.Kazoo, recipes.Curator}} {
			live(t, func(t *testing.T, s *clienttest.Server) {
				c := open(t, s, "a")
				leave := foreigner(t, c, lease, sdk.ModeEphemeral)
				var warned atomic.Bool
				var holds []chan *recipes.Hold
				for _, layout := range layouts {
					warn := func(*recipes.LayoutError) { warned.Store(true) }
					holds = append(holds, contend(t, (&recipes.Semaphore{Client: c, Path: "/s", Limit: 1, Layout: layout, Warn: warn}).Acquire))
				}
				holders := func(want ...int) {
					t.Helper()
					if have := []int{len(holds[0]), len(holds[1])}; !slices.Equal(have, want) || !warned.Load() {
						t.Fatalf("%s, %v: holders %v, want %v; warned: %v", lease, layouts, have, want, warned.Load())
					}
				}
				holders(0, 0)
				leave()
				holders(1, 0)
				must(t, (<-holds[0]).Release(t.Context()))
				must(t, (<-holds[1]).Release(t.Context()))
			})
		}
	}
}
