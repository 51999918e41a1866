package recipes_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// eachHold runs a test for each kind of hold. acquire gets one for c.
func eachHold(t *testing.T, test func(t *testing.T, c *client.Client, acquire func() *recipes.Hold)) {
	for name, acquire := range map[string]acquirer{
		"lock": lockIn(recipes.Curator), "reader": asReader, "writer": asWriter, "leader": asLeader,
		"lease": leaseIn(recipes.Curator), "member": asMember,
		"barrier": func(ctx context.Context, c *client.Client, path string) (*recipes.Hold, error) {
			return (&recipes.DoubleBarrier{Client: c, Path: path, Count: 1}).Enter(ctx)
		},
		"job": func(ctx context.Context, c *client.Client, path string) (*recipes.Hold, error) {
			queue := recipes.Queue{Client: c, Path: path}
			if _, err := queue.Put(ctx, nil); err != nil {
				return nil, err
			}
			job, err := queue.Take(ctx)
			if err != nil {
				return nil, err
			}
			return job.Hold, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			live(t, func(t *testing.T, s *clienttest.Server) {
				c := open(t, s, "a")
				test(t, c, func() *recipes.Hold { return got(acquire(t.Context(), c, "/r"))(t) })
			})
		})
	}
}

func requireGone(t *testing.T, c *client.Client, path string) {
	t.Helper()
	if _, there, err := c.Exists(t.Context(), path); there || err != nil {
		t.Fatalf("%s stays; error %v", path, err)
	}
}

// An operator deletes a holder's node, and another goroutine of the session becomes the holder.
func TestOnlyTheHolderPassesItsFence(t *testing.T) {
	eachHold(t, func(t *testing.T, c *client.Client, acquire func() *recipes.Hold) {
		ctx, first := t.Context(), acquire()
		write := sdk.Op{Kind: sdk.OpCreate, Path: "/result", ACL: sdk.OpenACL()}
		stale := got(first.Fence(ctx))(t)
		must(t, c.Delete(ctx, first.Node(), sdk.AnyVersion))
		next := acquire()
		if _, err := c.Multi(ctx, append(stale, write)...); !errors.Is(err, sdk.CodeNoNode) && !errors.Is(err, sdk.CodeBadVersion) {
			t.Errorf("the write of the former holder: %v", err)
		}
		wait(moment)
		if _, err := first.Fence(ctx); !errors.Is(err, recipes.ErrLost) {
			t.Errorf("the fence of a lost hold: %v", err)
		}
		must(t, first.Release(ctx))
		got(c.Set(ctx, next.Node(), []byte("changed"), sdk.AnyVersion))(t)
		got(c.Multi(ctx, append(got(next.Fence(ctx))(t), write)...))(t)
	})
}

func TestReleaseOutlastsItsContextAndARefusal(t *testing.T) {
	eachHold(t, func(t *testing.T, c *client.Client, acquire func() *recipes.Hold) {
		hold := acquire()
		_ = hold.Release(hold.Context()) // continues in the background
		wait(moment)
		requireGone(t, c, hold.Node())

		hold = acquire()
		parent, _ := sdk.SplitPath(hold.Node())
		got(c.SetACL(t.Context(), parent, []sdk.ACL{allow("", sdk.PermAll&^sdk.PermDelete)}, sdk.AnyVersion))(t)
		if err := hold.Release(t.Context()); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a refused release: %v", err)
		}
		wait(time.Second)
		got(c.SetACL(t.Context(), parent, sdk.OpenACL(), sdk.AnyVersion))(t)
		wait(2 * time.Second)
		requireGone(t, c, hold.Node())
	})
}

func TestMemberNoticesThatItsNodeWasReplaced(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		hold := got(asMember(t.Context(), open(t, s, "a"), "/g"))(t)
		got(open(t, s, "b").Multi(t.Context(), sdk.Op{Kind: sdk.OpDelete, Path: hold.Node(), Version: sdk.AnyVersion},
			sdk.Op{Kind: sdk.OpCreate, Path: hold.Node(), Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}))(t)
		wait(moment)
		if err := hold.Check(); !errors.Is(err, recipes.ErrLost) {
			t.Errorf("the hold says %v", err)
		}
	})
}

func TestLeaseOfALostJobStillEnds(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		queue := recipes.Queue{Client: open(t, s, "a"), Path: "/q", Lease: 15 * time.Second}
		got(queue.Put(t.Context(), nil))(t)
		job := got(queue.Take(t.Context()))(t)
		s.Cut("a")
		<-job.Context().Done()
		s.Heal("a")
		wait(queue.Lease)
		requireGone(t, queue.Client, job.Node())
	})
}

func TestCleanUpsWithAnEndedContext(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		c := open(t, s, "a")
		ctx, cancel := context.WithCancel(t.Context())
		barrier, queue := recipes.Barrier{Client: c, Path: "/b"}, recipes.Queue{Client: c, Path: "/q"}
		publisher := recipes.Publisher{Client: c, Path: "/p"}
		must(t, barrier.Set(ctx))
		must(t, publisher.Stage(ctx, "rate", 1, 50))
		got(queue.Put(ctx, nil))(t)
		job, leader := got(queue.Take(ctx))(t), got(asLeader(ctx, c, "/l"))(t)
		must(t, c.Delete(ctx, leader.Node(), sdk.AnyVersion))
		<-leader.Context().Done()
		if err := barrier.Lift(leader.Context()); err == nil || errors.Is(err, client.ErrUnknownOutcome) {
			t.Errorf("a former leader lifts the barrier: %v", err)
		}
		cancel()
		must(t, errors.Join(barrier.Lift(ctx), publisher.Withdraw(ctx, "rate"), job.Done(ctx)))
		for _, path := range []string{"/b", "/p/rate/next", "/q/entries/" + job.Name, job.Node()} {
			requireGone(t, c, path)
		}
	})
}

// The leader's work runs out of time first, so the cause of its context says nothing of the later loss.
func TestCleanUpOfALeaderEndsWithItsLeadership(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		c, next := open(t, s, "a"), open(t, s, "b")
		own, others := recipes.Barrier{Client: c, Path: "/b"}, recipes.Barrier{Client: next, Path: "/b"}
		leader := got(asLeader(t.Context(), c, "/l"))(t)
		work, cancel := context.WithTimeout(leader.Context(), time.Second)
		defer cancel()
		must(t, own.Set(work))
		<-work.Done()
		must(t, own.Lift(work))
		requireGone(t, c, "/b")

		must(t, next.Delete(t.Context(), leader.Node(), sdk.AnyVersion))
		<-leader.Context().Done()
		must(t, others.Set(t.Context()))
		err := own.Lift(work)
		_, set, readErr := next.Exists(t.Context(), "/b")
		must(t, readErr)
		if !set || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the next leader's barrier is set: %v; the former leader's Lift returns %v", set, err)
		}
	})
}
