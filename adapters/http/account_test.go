package http_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func allocated() uint64 {
	synctest.Wait()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// A zero takes six bytes in JSON, and one client may have 4 MiB.
func TestJSONWithoutRoomIsNeverEncoded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{ClientMemory: 8 << 20}), http.Config{})
		a.ask("PUT", "/v1/data?create=true&path=/fits", strings.Repeat("\x00", 400_000), nil)
		a.ask("GET", "/v1/node?path=/fits", "", nil)

		s := a.watch("pattern=/big/zeros&data=true", "")
		s.want("ready", "")
		a.ask("PUT", "/v1/data?create=true&path=/big/zeros", strings.Repeat("\x00", 1_000_000), nil)
		s.want("gap", "")
		for _, address := range []string{"/v1/node?path=/big/zeros", "/v1/children?path=/big&data=true", "/v1/snapshot?path=/big"} {
			wantText(t, a.fails("GET", address, "", 503, "Busy"), "one client may take 4096 KiB")
			before := allocated()
			a.begin(get, address)
			if cost := allocated() - before; cost > 3<<20 {
				t.Errorf("the refusal of %s allocates %d bytes", address, cost)
			}
		}
	})
}

// The names of all keys exceed one client's memory.
func TestAListOfKeysWaitsForMemory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{ClientMemory: 1 << 20})
		a, do := serveKeysOf(t, node)
		for i := range 150 {
			do(putKey(fmt.Sprint(i, strings.Repeat("k", 4000))))
		}
		other, began := node.ClientBudget().Open("", func(error) {}), time.Now()
		err := other.Hold().Reserve(t.Context(), sdk.ForWork, 2<<20)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, other.Close)
		a.has("GET", "/v1/keys?limit=1", "", `"key":"0kk`)
		if time.Since(began) < time.Second {
			t.Error("the list has not waited")
		}
	})
}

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

// A write for which the server has no room fails with the reason.
func TestShortageIsExplained(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for reason, cfg := range map[string]core.Config{
			"little memory":        {Memory: func(int64) core.MemoryBudget { return core.MemoryBudget{Limit: 1, Capacity: 1, Steady: 1} }},
			"of the disk are free": {MinFree: 1 << 62},
		} {
			a := serve(t, open(t, cfg), http.Config{})
			for address, body := range map[string]string{"/v1/node": `{"path":"/a"}`, "/v1/multi": `{"ops":[{"op":"create","path":"/a"}]}`} {
				if message := a.fails("POST", address, body, 500, "SystemError"); !strings.Contains(message, reason) {
					t.Errorf("%s: %q does not say %q", address, message, reason)
				}
			}
		}
	})
}
