package budget_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const mib = 1 << 20

// client is an account with one hold, which remembers why it was disconnected.
type client struct {
	*budget.Hold
	account *budget.Account
	why     atomic.Pointer[budget.Exceeded]
}

func connect(b *budget.Budget, address string) *client {
	c := new(client)
	c.account = b.Open(address, func(why error) {
		exceeded, _ := errors.AsType[*budget.Exceeded](why)
		c.why.Store(exceeded)
	})
	c.Hold = c.account.Hold()
	return c
}

func (c *client) mustSet(t *testing.T, use sdk.MemoryUse, bytes int) {
	t.Helper()
	if err := c.Set(t.Context(), use, bytes); err != nil {
		t.Error(err)
	}
}

// withBudget runs a test on virtual time with a budget of 16 MiB.
func withBudget(t *testing.T, test func(*testing.T, *budget.Budget)) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(16 * mib)
		go b.Run(t.Context())
		test(t, b)
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// One address stalls in many uploads. Small requests pass at once. A large one passes when the uploads are given up, and a
// slow reader at another address stays, although it holds more than any single upload.
func TestStalledClientsMakeRoom(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		reader := connect(b, "b")
		reader.mustSet(t, sdk.ForReply, 2*mib)
		var uploads []*client
		for range 15 {
			uploads = append(uploads, connect(b, "a"))
			uploads[len(uploads)-1].mustSet(t, sdk.ForRequest, mib)
		}
		start := time.Now()
		if connect(b, "a").mustSet(t, sdk.ForRequest, 64<<10); time.Since(start) != 0 {
			t.Error("a small request has waited")
		}
		if connect(b, "c").mustSet(t, sdk.ForRequest, mib); time.Since(start) != time.Second {
			t.Errorf("a large request has waited for %v", time.Since(start))
		}
		pass(time.Minute)
		gone := 0
		for _, c := range uploads {
			if why := c.why.Load(); why != nil && why.Use == sdk.ForRequest && errors.Is(why, sdk.ErrOverwhelmed) {
				gone++
			}
		}
		if gone != 5 || reader.why.Load() != nil {
			t.Errorf("%d uploads are disconnected, and the reader with %v", gone, reader.why.Load())
		}
	})
}

// Far more clients upload than the budget has room for. All finish, and the budget is exceeded by one upload at most.
func TestBusyClientsAreOnlySlowed(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				c := connect(b, fmt.Sprint(i%3))
				for bytes := 128 << 10; bytes <= 4*mib; bytes *= 2 {
					c.mustSet(t, sdk.ForRequest, bytes)
					if used := b.Used(sdk.ForRequest); used > 20*mib {
						t.Errorf("the uploads hold %d bytes", used)
					}
					time.Sleep(50 * time.Millisecond)
				}
				c.mustSet(t, sdk.ForWork, 4*mib)
				time.Sleep(3 * time.Second)
				if c.mustSet(t, sdk.ForWork, 0); c.why.Load() != nil {
					t.Error(c.why.Load())
				}
			})
		}
		all.Wait()
		if b.Used(sdk.ForRequest)+b.Used(sdk.ForWork) != 0 || b.UsedUp() {
			t.Error("memory is left")
		}
	})
}

// Two clients have more replies waiting than one client may. One reads them quickly, and the other only a little at a time.
func TestReadingALittleIsStalling(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		quick, slow := connect(b, "a"), connect(b, "a")
		for range 20 {
			quick.Note(sdk.ForReply, 9*mib)
			slow.Note(sdk.ForReply, 9*mib)
			pass(200 * time.Millisecond)
			quick.Note(sdk.ForReply, mib)
			slow.Note(sdk.ForReply, 9*mib-64<<10)
		}
		if why := slow.why.Load(); quick.why.Load() != nil || why == nil || why.Use != sdk.ForReply {
			t.Errorf("the quick client: %v; the slow one: %v", quick.why.Load(), why)
		}
	})
}

// The client that sets the last watch is not the one that has to go.
func TestTooManyWatchesCostTheAddressWithMost(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		first, second, last := connect(b, "a"), connect(b, "a"), connect(b, "b")
		first.Note(sdk.ForState, 4*mib)
		second.Note(sdk.ForState, 3*mib)
		last.Note(sdk.ForState, 6*mib)
		pass(0)
		if first.why.Load() == nil || second.why.Load() != nil || last.why.Load() != nil {
			t.Errorf("disconnected: %v; %v; %v", first.why.Load(), second.why.Load(), last.why.Load())
		}
		last.Note(sdk.ForState, 9*mib)
		pass(time.Second)
		if why := last.why.Load(); why == nil || why.Total || b.Used(sdk.ForState) != 3*mib {
			t.Errorf("beyond one client's limit: %v, and %d bytes are held", why, b.Used(sdk.ForState))
		}
	})
}

func TestSetFails(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		c := connect(b, "a")
		if err := c.Set(t.Context(), sdk.ForWork, 9*mib); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("beyond one client's limit: %v", err)
		}
		for range 3 {
			connect(b, "b").mustSet(t, sdk.ForWork, 8*mib)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.Set(ctx, sdk.ForWork, mib); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without room: %v", err)
		}
		time.AfterFunc(time.Second, c.account.Close)
		if err := c.Set(t.Context(), sdk.ForWork, mib); err == nil || b.Used(sdk.ForWork) != 24*mib {
			t.Errorf("closed while it waits: %v, and %d bytes are held", err, b.Used(sdk.ForWork))
		}
	})
}

// Many clients ask for large replies again and again, and never read them. A smaller reply does not queue behind them all.
func TestSmallerHoldGoesFirst(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		for range 60 {
			go connect(b, "a").Set(t.Context(), sdk.ForReply, 8*mib)
		}
		pass(time.Second / 2)
		start := time.Now()
		if connect(b, "a").mustSet(t, sdk.ForReply, mib); time.Since(start) > 2*time.Second {
			t.Errorf("it has waited for %v", time.Since(start))
		}
	})
}

// A crowd stalls again and again. Neither a client of another address nor an older client of its own waits behind it, and
// the replies that wait for these clients are not held against them.
func TestCrowdThatStallsComesLast(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budget.Budget) {
		older := connect(b, "a")
		for range 200 {
			go connect(b, "a").Set(t.Context(), sdk.ForRequest, mib-32<<10)
		}
		pass(time.Second / 2)
		for _, c := range []*client{older, connect(b, "b")} {
			start, backlog := time.Now(), c.account.Hold()
			backlog.Note(sdk.ForReply, 2*mib)
			if c.mustSet(t, sdk.ForReply, mib); time.Since(start) > 2*time.Second || c.why.Load() != nil {
				t.Errorf("it has waited for %v: %v", time.Since(start), c.why.Load())
			}
			c.account.Close()
		}
	})
}

// A slow reader keeps a reply beyond its limit until another client has to wait for the memory.
func TestReadingEarnsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(8 * mib)
		go b.Run(t.Context())
		account := b.Open("a", func(error) {})
		account.Hold().Note(sdk.ForReply, 9*mib)
		for range 20 {
			account.Sent(32 << 10)
			time.Sleep(time.Second / 2)
		}
		if b.Used(sdk.ForReply) == 0 {
			t.Fatal("the reader is disconnected though nobody needs its memory")
		}
		start := time.Now()
		connect(b, "b").mustSet(t, sdk.ForWork, mib) // takes the overdraft
		if connect(b, "c").mustSet(t, sdk.ForWork, mib); time.Since(start) > time.Second {
			t.Errorf("another client has waited %v", time.Since(start))
		}
	})
}
