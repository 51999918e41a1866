package httplocks

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	api "github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

var seeds = flag.Uint64("seeds", 3, "number of runs")

const (
	members    = 3
	contenders = 3
	faults     = 6
	ttl        = 2 * time.Second
)

// Contenders send each request to any member, while members crash, links are cut and clocks jump. No two of them can count
// on the lock at one moment, and the tokens rise.
func TestLockIsNeverHeldTwice(t *testing.T) {
	taken := 0
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { taken += run(t, seed) })
		})
	}
	if t.Logf("the lock was taken %d times", taken); taken < 2 {
		t.Error("that is no test")
	}
}

// run plays the faults of a seed, and returns how often the lock was taken.
func run(t *testing.T, seed uint64) int {
	w := &world{Cluster: coretest.Open(t, seed, members), t: t, network: simnet.New(seed)}
	defer w.Close()
	if err := w.Serve(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range members {
		w.startAPI(i)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for id := range uint64(contenders) {
		from := w.network.Listen(fmt.Sprint("client", id))
		c := &contender{world: w, rand: rand.New(rand.NewPCG(seed, 1+id))}
		c.client.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return from.DialContext(ctx, network, simnet.Addr(fmt.Sprint("api", c.member())))
		}}
		running.Go(func() { c.run(ctx) })
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for range faults {
		time.Sleep(2 * ttl)
		w.fault(random)
	}
	stop()
	running.Wait()
	for i := range members {
		w.stopAPI[i]()
	}
	w.network.Wait()
	return w.taken
}

// world is a cluster with the HTTP API on each member, and knows until when the holder may count on the lock.
type world struct {
	*coretest.Cluster
	t       *testing.T
	network *simnet.Network // between the contenders and the APIs
	stopAPI [members]func()

	mu    sync.Mutex // guards the fields below
	taken int
	token int64
	until time.Time
}

func (w *world) startAPI(i int) {
	listener, node := w.network.Listen(fmt.Sprint("api", i)), w.Node(i)
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		_ = api.New(api.Config{Listener: listener, Logger: slog.New(slog.DiscardHandler)}).Serve(ctx, node)
	})
	w.stopAPI[i] = func() {
		listener.Kill()
		cancel()
		serving.Wait()
	}
}

// fault plays one fault for up to two times to live.
func (w *world) fault(random *rand.Rand) {
	i, lasts := random.IntN(members), time.Duration(random.Int64N(int64(2*ttl)))
	switch random.IntN(4) {
	case 0:
		w.Crash(i)
		w.stopAPI[i]()
		time.Sleep(lasts)
		w.Start(i)
		w.startAPI(i)
		return
	case 1:
		w.Cut(w.Name(i), w.Name((i+1)%members))
		w.Cut(w.Name(i), w.Name((i+2)%members))
	case 2:
		w.CutOneWay(w.Name(i), w.Name((i+1)%members))
	case 3:
		w.Jump(i, time.Duration(random.IntN(48)-24)*time.Hour)
	}
	time.Sleep(lasts)
	w.Heal()
}

// hold notes that the contender with a token may count on the lock until a time. The zero time releases it.
func (w *world) hold(token int64, until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch now := time.Now(); {
	case token == w.token:
		w.until = until
	case !until.After(now): // the answer came too late to count on
	case token < w.token || w.until.After(now):
		w.t.Errorf("token %d gets the lock, and token %d may count on it for %v", token, w.token, w.until.Sub(now))
	default:
		w.token, w.until = token, until
		w.taken++
	}
}

// contender takes the lock again and again, as a script with curl would.
type contender struct {
	*world
	client http.Client

	randMu sync.Mutex // guards rand, which the transport uses too
	rand   *rand.Rand
}

func (c *contender) intN(n int) int {
	c.randMu.Lock()
	defer c.randMu.Unlock()
	return c.rand.IntN(n)
}

func (c *contender) member() int { return c.intN(members) }

func (c *contender) run(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(ttl / 10)
		var lease struct{ Lease string }
		if sent := time.Now(); c.ask(ctx, http.MethodPost, "lease", fmt.Sprintf(`{"ttl": %d}`, ttl.Milliseconds()), &lease) {
			c.use(ctx, lease.Lease, sent.Add(ttl))
		}
	}
}

// use asks for the lock and renews the lease a few times. Then it releases the lock, or lets the lease end.
func (c *contender) use(ctx context.Context, lease string, until time.Time) {
	var held struct{ Token int64 }
	for rounds := 1 + c.intN(6); rounds > 0; rounds-- {
		if held.Token == 0 {
			c.ask(ctx, http.MethodPost, "lock", fmt.Sprintf(`{"path": "/lock", "lease": %q, "wait": 500}`, lease), &held)
		} else {
			time.Sleep(ttl / 4)
		}
		if sent := time.Now(); c.intN(4) > 0 && c.ask(ctx, http.MethodPut, "lease?lease="+lease, "", new(any)) {
			until = sent.Add(ttl)
		}
		if held.Token != 0 {
			c.hold(held.Token, until)
		}
	}
	if held.Token != 0 && c.intN(3) > 0 {
		c.hold(held.Token, time.Time{})
		c.ask(ctx, http.MethodDelete, fmt.Sprintf("lock?path=/lock&lease=%s&token=%d", lease, held.Token), "", new(any))
	}
}

// ask sends a request to any member, and reports whether it has succeeded.
func (c *contender) ask(ctx context.Context, method, route, body string, answer any) bool {
	ctx, cancel := context.WithTimeout(ctx, ttl/2)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://localhost/v1/"+route, strings.NewReader(body))
	if err != nil {
		c.t.Error(err)
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusMultipleChoices && json.NewDecoder(response.Body).Decode(answer) == nil
}
