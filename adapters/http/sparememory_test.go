package http_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func wantText(t *testing.T, message, part string) {
	t.Helper()
	if !strings.Contains(message, part) {
		t.Errorf("%q lacks %q", message, part)
	}
}

// Ann has 32 watches, each with its own login, when memory gets short. Bob has nothing yet.
func TestLittleSpareMemoryRefusesOnlyLargeUsers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var taken atomic.Int64
		a := serve(t, open(t, core.Config{MaxUserSessions: 1000, Memory: func(int64) core.MemoryBudget {
			return core.MemoryBudget{Limit: 64 << 20, Capacity: 16 << 20, Steady: 16 << 20, Spare: 32<<20 - taken.Load()}
		}}), http.Config{})
		ann, bob := a.admin().addUser("ann"), a.admin().addUser("bob")
		newLogin := func() *api { return a.bearing(a.admin().makeToken(`{"user":"ann"}`).Secret) }
		lock, first := fmt.Sprintf(`{"path":"/l","lease":%q}`, ann.lease()), ann.watch("pattern=/w", "")
		for range 31 {
			newLogin().watch("", "")
		}
		taken.Store(25 << 20)
		time.Sleep(time.Second)
		wantText(t, ann.fails("POST", "/v1/lock", lock, 503, "Busy"), "the user ann has")
		wantText(t, newLogin().fails("GET", "/v1/node?path=/", "", 507, "QuotaExceeded"), "ann has 32 sessions")
		bob.watch("", "").want("ready", "")
		ann.ask("POST", "/v1/node", `{"path":"/w"}`, nil)
		first.want("ready", "")
		first.want("change", "created /w")

		taken.Store(0)
		time.Sleep(time.Second)
		newLogin().watch("", "").want("ready", "")
	})
}

// greedyHost lets a session exceed the budget while it waits for an answer.
type greedyHost struct{ *core.Node }

func (h greedyHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	time.AfterFunc(100*time.Millisecond, func() { login.Client.Hold().Note(sdk.ForState, 16<<20) })
	return unanswered{session}, err
}

// unanswered is a session that drops all requests.
type unanswered struct{ sdk.Session }

func (unanswered) Submit(context.Context, uint64, *sdk.Op) error { return nil }

func TestASessionThatTheBudgetEndsDoesNotBlameTheLeader(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, greedyHost{open(t, core.Config{ClientMemory: 16 << 20})}, http.Config{})
		message := a.fails("POST", "/v1/node", `{"path":"/w"}`, 503, "ConnectionLoss")
		wantText(t, message, "memory for its watches")
		wantText(t, message, "a write may have been applied")
	})
}

func TestWritesElsewhereCostAWatchOnePlaceASecond(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		s, last := a.watch("pattern=/w", ""), ""
		s.want("ready", "")
		for i := range 20 {
			last = fmt.Sprint("id: ", a.write("POST", "/v1/node", fmt.Sprintf(`{"path":"/other%d"}`, i)))
			synctest.Wait()
		}
		within(t, 2*time.Second, func() {
			for lines := 0; s.lines.Scan() && s.lines.Text() != last; lines++ {
				if lines == 2 {
					t.Fatalf("the second place is %q, want %q", s.lines.Text(), last)
				}
			}
		})
	})
}
