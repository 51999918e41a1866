package coretest

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

const roundTrip = 30 * time.Millisecond

// distant is a cluster on virtual time whose disks take 2 ms on average.
type distant struct {
	*Cluster
	t     *testing.T
	floor time.Duration
}

func (d *distant) caller(at int) *sdk.Caller {
	conn, err := d.connect(d.t.Context(), at, sdk.Login{Timeout: 20 * time.Second})
	must(d.t, err)
	return sdk.NewCaller(conn)
}

func (d *distant) do(c *sdk.Caller, op sdk.Op) {
	if _, err := c.Do(d.t.Context(), op); err != nil {
		d.t.Error(err)
	}
}

func (d *distant) write(_ int, c *sdk.Caller) { d.do(c, set("/n", "value")) }

// start has clients at some members call a function again and again. The result ends them, and returns the sorted times.
func (d *distant) start(clients int, at []int, pause time.Duration, call func(at int, c *sdk.Caller)) (stop func() []time.Duration) {
	var running, opened sync.WaitGroup
	var mu sync.Mutex
	var times []time.Duration
	ctx, cancel := context.WithCancel(d.t.Context())
	opened.Add(clients)
	for i := range clients {
		running.Go(func() {
			c, random := d.caller(at[i%len(at)]), rand.New(rand.NewPCG(uint64(i), 0))
			defer c.Close(d.t.Context())
			for opened.Done(); ctx.Err() == nil; {
				time.Sleep(time.Duration(random.Int64N(int64(pause))))
				began := time.Now()
				call(at[i%len(at)], c)
				mu.Lock()
				times = append(times, time.Since(began))
				mu.Unlock()
			}
		})
	}
	opened.Wait()
	return func() []time.Duration {
		cancel()
		running.Wait()
		slices.Sort(times)
		return times
	}
}

// want measures a load, and compares its mean time with the floor. The first load sets the floor.
func (d *distant) want(name string, most float64, clients int, at []int, pause time.Duration, call func(int, *sdk.Caller)) {
	d.t.Helper()
	stop := d.start(clients, at, pause, call)
	time.Sleep(40 * roundTrip)
	times := stop()
	var sum time.Duration
	for _, took := range times {
		sum += took
	}
	mean := sum / time.Duration(len(times))
	d.floor = cmp.Or(d.floor, mean)
	ratio := float64(mean) / float64(d.floor)
	d.t.Logf("%s: mean %.2f and p99 %.2f times the floor", name, ratio, float64(times[len(times)*99/100])/float64(d.floor))
	if ratio > most {
		d.t.Errorf("%s: %.2f times the floor, want at most %.2f", name, ratio, most)
	}
}

// Among many clients, a request at a distance takes little longer than the write of a lone client at the leader.
func TestDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &distant{t: t, Cluster: Open(t, 1, 3, func(cfg *core.Config) { cfg.SegmentSize = 1 << 20 })}
		defer d.Close()
		d.SetLatency(roundTrip / 2)
		must(t, d.Serve(t.Context()))
		slowDisk := func(i int) { d.processOf(i).change(func(h *health) { h.slow[logFile] = 4 * time.Millisecond }) }
		all, leader := d.Running(), []int{d.leader(t.Context())}
		for _, i := range all {
			slowDisk(i)
		}
		follower, other := []int{(leader[0] + 1) % len(all)}, (leader[0]+2)%len(all)
		watcher := d.caller(other)
		defer watcher.Close(t.Context())
		d.do(watcher, create("/n"))
		d.do(watcher, create("/watched"))
		time.Sleep(2 * time.Second)
		const busy, most = 200 * time.Microsecond, 1.3
		read := func(at int, _ *sdk.Caller) { must(t, d.Node(at).Sync(t.Context())) }
		d.want("1 writer at the leader", most, 1, leader, busy, d.write)
		d.want("8 writers at a follower", most, 8, follower, busy, d.write)
		d.want("8 writers", most, 8, all, busy, d.write)
		d.want("64 writers", most, 64, all, busy, d.write)
		for _, at := range [][]int{leader, follower} {
			stop := d.start(8, at, time.Millisecond, read) // a member opens its connections for reads when it first needs them
			time.Sleep(10 * roundTrip)
			stop()
			d.want("8 linearizable readers at "+d.Name(at[0]), most, 8, at, time.Millisecond, read)
		}

		stop := d.start(16, leader, roundTrip, d.write)
		d.want("8 linearizable readers under load", most, 8, all, time.Millisecond, read)
		d.want("a write until another follower's watch fires, under load", most, 1, follower, roundTrip, func(_ int, c *sdk.Caller) {
			d.do(watcher, sdk.Op{Kind: sdk.OpGetData, Path: "/watched", Watch: true})
			d.do(c, set("/watched", "value"))
			<-watcher.Events()
		})
		d.Stop(follower[0])
		d.Start(follower[0])
		slowDisk(follower[0])
		must(t, d.Serve(t.Context()))
		d.want("8 writers at a restarted follower", most, 8, follower, busy, d.write)
		stop()
	})
}

// A layout has a leader with a near majority, and one member far beyond that majority.
type layout struct {
	name      string
	near, far time.Duration // round trips from the leader
	timeout   time.Duration // of elections, as the manual advises for the longest round trip
	observer  bool          // the far member is the fourth, and has no vote
}

var layouts = []layout{
	{"two near sites and a far voter", 5 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second, false},
	{"two sites and a far voter", 10 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second, false},
	{"three unequal sites", 30 * time.Millisecond, 100 * time.Millisecond, time.Second, false},
	{"one site and a far observer", 0, 100 * time.Millisecond, time.Second, true},
}

// open returns the cluster, its leader and its far member.
func (l layout) open(t *testing.T) (d *distant, leader, far int) {
	d = &distant{t: t, Cluster: Open(t, 1, 3, func(cfg *core.Config) { cfg.SegmentSize, cfg.ElectionTimeout = 1<<20, l.timeout })}
	must(t, d.Serve(t.Context()))
	leader = d.leader(t.Context())
	far = (leader + 2) % 3
	if l.observer {
		var err error
		far, err = d.Join()
		must(t, err, d.Serve(t.Context()))
	}
	d.SetDistance(d.Name((leader+1)%3), l.near/2)
	d.SetDistance(d.Name(far), l.far/2)
	time.Sleep(90 * time.Second) // the estimate of a round trip rises slowly
	return d, leader, far
}

// The farthest member gets every write half a round trip after the leader, however many entries the majority commits. After
// an absence it catches up within a few round trips, while the writers continue. The simulated network can add half a round
// trip, because a connection has at most ten writes on their way.
func TestDistanceOfTheFarthestMember(t *testing.T) {
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d, leader, far := l.open(t)
				defer d.Close()
				setup := d.caller(leader)
				defer setup.Close(t.Context())
				d.do(setup, create("/n"))
				stop := d.start(16, []int{leader}, max(l.near, 8*time.Millisecond), d.write)
				defer stop()
				time.Sleep(5 * l.far)
				steady := d.lag(leader, far)

				d.Stop(far)
				time.Sleep(8 * l.far)
				d.Start(far)
				time.Sleep(15 * l.far)
				returned := d.lag(leader, far)
				t.Logf("lag in round trips: %.2f, and %.2f after an absence", float64(steady)/float64(l.far), float64(returned)/float64(l.far))
				if most := l.far * 6 / 5; max(steady, returned) > most {
					t.Errorf("the far member lags by %v, and by %v after an absence, want at most %v", steady, returned, most)
				}
			})
		})
	}
}

// lag returns the longest of some times from a commit at the leader until another member has applied it.
func (d *distant) lag(leader, other int) (longest time.Duration) {
	zxid := func(at int) int64 {
		status, err := d.Node(at).Status(d.t.Context())
		must(d.t, err)
		return int64(status.Zxid)
	}
	for range 5 {
		began, want := time.Now(), zxid(leader)
		for zxid(other) < want && time.Since(began) < time.Second {
			time.Sleep(2 * time.Millisecond)
		}
		longest = max(longest, time.Since(began))
	}
	return longest
}
