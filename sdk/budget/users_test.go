package budget_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

func logIn(b *budget.Budget, user, address string) *client {
	c := connect(b, address)
	c.account.SetUser(user)
	return c
}

// Ann spreads her watches over many addresses, and shares one with Bob, whose only connection is the largest.
func TestTheUserWithTheMostWatchesLosesConnections(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		bob := connect(b, "0")
		bob.Note(sdk.ForState, 3*mib)
		bob.account.SetUser("bob")
		var anns []*client
		for i := range 10 {
			anns = append(anns, logIn(b, "ann", fmt.Sprint(i)))
			anns[i].Note(sdk.ForState, mib)
		}
		pass(time.Second)
		gone := slices.DeleteFunc(anns, func(c *client) bool { return c.why.Load() == nil })
		if len(gone) != 1 || !strings.Contains(gone[0].why.Load().Error(), "user ann") {
			t.Errorf("Ann has lost %d connections, and Bob his for: %v", len(gone), bob.why.Load())
		}
		for user, bytes := range map[string]int64{"ann": 9 * mib, "bob": 3 * mib} {
			if uses := b.Uses(); len(uses) != 4 || !slices.Contains(uses, usage.Use{Resource: usage.WatchBytes, User: user, Amount: bytes, Limit: 12 * mib}) {
				t.Errorf("the uses are %v", uses)
			}
		}
	})
}

func TestAFloodBehindTheSameProxySparesOtherUsers(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		for range 200 {
			go func() { _ = logIn(b, "ann", "proxy").Set(t.Context(), sdk.ForReply, mib) }()
		}
		synctest.Wait()
		bob, start := logIn(b, "bob", "proxy"), time.Now()
		bob.mustSet(t, sdk.ForReply, mib)
		if time.Since(start) != 0 {
			t.Errorf("a light user has waited for %v", time.Since(start))
		}
		logIn(b, "cid", "proxy").mustSet(t, sdk.ForWork, 4*mib)
		if time.Since(start) > 2*time.Second {
			t.Errorf("a larger request has waited for %v", time.Since(start))
		}
		pass(time.Minute)
		if why := bob.why.Load(); why != nil {
			t.Errorf("the light user reads slowly, and is disconnected: %v", why)
		}
	})
}

func TestHugeReservationsTakeTurnsBesideSmallerOnes(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		b.LimitLarge(8 * mib)
		var all sync.WaitGroup
		for i := range 60 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * 10 * time.Millisecond)
				c := connect(b, "a")
				err := c.Reserve(t.Context(), sdk.ForWork, (1+i%10/9*11)*mib)
				if used := b.Used(sdk.ForWork); err != nil || used > 14*mib {
					t.Errorf("%d MiB are in use: %v", used/mib, err)
				}
				time.Sleep(time.Second)
				c.account.Close()
			})
		}
		all.Wait()
	})
}

func TestOnlyLargeHoldsMakeRoomForLargeOnes(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		b.LimitLarge(4 * mib)
		idle := connect(b, "a")
		idle.Note(sdk.ForRequest, 32<<10)
		var all sync.WaitGroup
		for range 12 {
			all.Go(func() { connect(b, "a").mustSet(t, sdk.ForReply, mib) })
		}
		all.Wait()
		synctest.Wait()
		if used := b.Used(sdk.ForReply); used > 5*mib || idle.why.Load() != nil {
			t.Errorf("the replies take %d MiB, and the idle client is disconnected for: %v", used/mib, idle.why.Load())
		}
	})
}
