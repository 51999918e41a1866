package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// narrowDisk takes some time for each sync, and for each byte.
type narrowDisk struct {
	*disktest.Disk
	diskSpeed
}

type diskSpeed struct{ perSync, perByte time.Duration }

func (d narrowDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := d.Disk.Create(dir, name, size)
	return &narrowFile{WritableFile: file, diskSpeed: d.diskSpeed}, err
}

type narrowFile struct {
	types.WritableFile
	diskSpeed
	unsynced atomic.Int64
}

func (f *narrowFile) WriteAt(p []byte, offset int64) (int, error) {
	f.unsynced.Add(int64(len(p)))
	return f.WritableFile.WriteAt(p, offset)
}

func (f *narrowFile) Sync() error {
	time.Sleep(f.perSync + time.Duration(f.unsynced.Swap(0))*f.perByte)
	return f.WritableFile.Sync()
}

// sharedCluster is a cluster on narrow disks, in which each space has an account of the same name.
type sharedCluster struct {
	t      *testing.T
	nodes  []*Node
	disks  []*disktest.Disk
	tokens map[string]string // by account
}

// testShareRate is a rate of small writes that narrow disks can take.
const testShareRate = 1000

// autoRate lets the scheduler find the rate.
const autoRate = 0

func openSharedCluster(t *testing.T, rate int, ids ...string) *sharedCluster {
	return openSharedClusterOn(t, diskSpeed{time.Millisecond, time.Microsecond}, rate, ids...)
}

func openSharedClusterOn(t *testing.T, speed diskSpeed, rate int, ids ...string) *sharedCluster {
	c := &sharedCluster{t: t, tokens: make(map[string]string)}
	listeners, list := members(t, ids...)
	for i, m := range list {
		c.disks = append(c.disks, disktest.New())
		c.nodes = append(c.nodes, openQuiet(t, Config{
			ID: m.ID, Dir: t.TempDir(), Disk: narrowDisk{c.disks[i], speed}, Members: list, PeerListener: listeners[i], SharedWriteRate: rate,
		}))
	}
	awaitNewCluster(t, c.nodes)
	for _, n := range c.nodes {
		awaitLevel(t, n)
	}
	return c
}

func (c *sharedCluster) manage(request access.Request) access.Reply {
	c.t.Helper()
	reply, err := c.nodes[0].Access(within(c.t), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
	if err != nil {
		c.t.Fatalf("%s %s: %v", request.Do, request.Name, err)
	}
	return reply
}

// addSpace adds the space /NAME, and an account that owns it and some earlier ones.
func (c *sharedCluster) addSpace(name string, weight int64, alsoOwns ...string) {
	c.t.Helper()
	c.manage(access.Request{Do: access.AddSpace, Name: name, Path: "/" + name, Weight: &weight})
	account := access.Request{Do: access.AddAccount, Name: name}
	for _, space := range append(alsoOwns, name) {
		account.Roles = append(account.Roles, access.OwnerRole(space))
	}
	c.manage(account)
	token, hash := access.NewToken()
	c.manage(access.Request{Do: access.AddToken, Name: name, TokenHash: hash})
	c.tokens[name] = token
	letPass(100 * time.Millisecond) // for the other members
}

// login opens a session of an account at a member. With "" it is anonymous.
func (c *sharedCluster) login(account string, member int, timeout time.Duration) *client {
	c.t.Helper()
	login := sdk.Login{Timeout: timeout}
	if account != "" {
		var err error
		if login.Identities, err = c.nodes[member].LogIn(within(c.t), sdk.Credentials{Secret: c.tokens[account]}); err != nil {
			c.t.Fatal(err)
		}
	}
	return openClient(c.t, c.nodes[member], login)
}

func (c *sharedCluster) use(space string) SpaceStats {
	c.t.Helper()
	all := c.nodes[0].SpaceStats()
	at := slices.IndexFunc(all, func(s SpaceStats) bool { return s.Name == space })
	if at < 0 {
		c.t.Fatalf("no space %s in %+v", space, all)
	}
	return all[at]
}

// writeLoad is some sessions that repeat one write.
type writeLoad struct {
	account            string
	members            []int // at which the sessions are, in turn; nil: at the first
	sessions, inFlight int
	op                 sdk.Op
}

// start runs loads until the test ends or stop is called. It returns how many replies each has got so far.
func (c *sharedCluster) start(loads ...writeLoad) (replies []atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	var sessions []*client
	replies, begin := make([]atomic.Int64, len(loads)), make(chan struct{})
	for i, load := range loads {
		for k := range load.sessions {
			member := 0
			if load.members != nil {
				member = load.members[k%len(load.members)]
			}
			s, places := c.login(load.account, member, 0), make(chan struct{}, load.inFlight)
			sessions = append(sessions, s)
			running.Go(func() {
				for <-begin; ctx.Err() == nil; {
					select {
					case places <- struct{}{}:
						_ = s.Submit(ctx, 1, &load.op) // Next reports the end of the session
					case <-ctx.Done():
					}
				}
			})
			running.Go(func() {
				for got := make([]sdk.Message, 1); ; <-places {
					if _, err := s.Next(ctx, got); err != nil {
						if ctx.Err() == nil {
							c.t.Errorf("a session of %s has ended: %v", load.account, err)
						}
						return
					}
					replies[i].Add(1)
				}
			})
		}
	}
	close(begin)
	stop = func() {
		cancel()
		running.Wait()
		for _, s := range sessions {
			_ = s.Close()
		}
	}
	c.t.Cleanup(stop)
	return replies, stop
}

// rates returns the replies a second that each load gets, once the loads have settled.
func (c *sharedCluster) rates(span time.Duration, loads ...writeLoad) []float64 {
	replies, stop := c.start(loads...)
	defer stop()
	letPass(span)
	for i := range replies {
		replies[i].Store(0)
	}
	letPass(span)
	rates := make([]float64, len(loads))
	for i := range replies {
		rates[i] = float64(replies[i].Load()) / span.Seconds()
	}
	return rates
}

func checkNear(t *testing.T, what string, got, want float64) {
	t.Helper()
	if t.Logf("%s: %.2f", what, got); !(got > want/1.25 && got < want*1.25) {
		t.Errorf("%s: %.2f, want about %.2f", what, got, want)
	}
}

func setSized(path string, bytes int) sdk.Op { return set(path, strings.Repeat("x", bytes)) }

// The space "few" has weight 2 and four sessions with short pipelines. It writes twice as much as its rival, whatever that
// one does.
func TestSpacesWriteByWeight(t *testing.T) {
	small, three := set("/rival", "x"), []string{"n1", "n2", "n3"}
	for name, test := range map[string]struct {
		ids    []string
		rate   int
		rival  writeLoad
		counts float64 // as so many small writes
	}{
		"many sessions":                   {three[:1], testShareRate, writeLoad{"rival", nil, 100, 1, small}, 1},
		"pipelines":                       {three[:1], testShareRate, writeLoad{"rival", nil, 4, 200, small}, 1},
		"large values":                    {three[:1], testShareRate, writeLoad{"rival", nil, 8, 1, setSized("/rival", 8<<10)}, 16},
		"no rate, many sessions":          {three[:1], autoRate, writeLoad{"rival", nil, 100, 1, small}, 1},
		"no rate, one pipeline":           {three[:1], autoRate, writeLoad{"rival", nil, 1, 200, small}, 1},
		"no rate, large values":           {three[:1], autoRate, writeLoad{"rival", nil, 8, 1, setSized("/rival", 32<<10)}, 64},
		"no rate, at all members":         {three, autoRate, writeLoad{"rival", []int{0, 1, 2}, 60, 1, small}, 1},
		"no rate, at another member":      {three, autoRate, writeLoad{"rival", []int{1}, 60, 1, small}, 1},
		"no rate, large values elsewhere": {three, autoRate, writeLoad{"rival", []int{1}, 8, 1, setSized("/rival", 32<<10)}, 64},
		"multis":                          {three[:1], testShareRate, writeLoad{"rival", nil, 8, 1, multiOf(slices.Repeat([]sdk.Op{small}, 10)...)}, 10},
		"deletes of nothing":              {three[:1], testShareRate, writeLoad{"rival", nil, 4, 100, remove("/rival/none")}, 1},
		"writes outside all spaces":       {three[:1], testShareRate, writeLoad{"", nil, 100, 1, set("/", "x")}, 1},
		"writes that aim at it":           {three[:1], testShareRate, writeLoad{"rival", nil, 100, 1, set("/few", "x")}, 1},
		"at all members":                  {three, testShareRate, writeLoad{"rival", []int{0, 1, 2}, 60, 1, small}, 1},
		"at another member":               {three, testShareRate, writeLoad{"rival", []int{1}, 60, 1, small}, 1},
		"a disk that lacks the rate":      {three[:1], 16_000, writeLoad{"rival", nil, 4, 200, small}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openSharedCluster(t, test.rate, test.ids...)
				c.addSpace("few", 2)
				c.addSpace("rival", 1)
				rates := c.rates(time.Second, writeLoad{"few", nil, 4, 32, set("/few", "x")}, test.rival)
				checkNear(t, "the ratio", rates[0]/rates[1]/test.counts, 2)
				if test.rate == testShareRate {
					checkNear(t, "the sum", rates[0]+rates[1]*test.counts, testShareRate)
				}
			})
		})
	}
}

// A team cannot hide its flood in multis that also touch another of its spaces.
func TestMultiPaysInEachSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("other", 9)
		c.addSpace("light", 1)
		c.addSpace("heavy", 100, "light")
		both := multiOf(set("/light", "x"), set("/heavy", "x"), set("/heavy", "y"))
		rates := c.rates(time.Second, writeLoad{"other", nil, 4, 32, set("/other", "x")}, writeLoad{"heavy", nil, 20, 1, both})
		checkNear(t, "multis a second", rates[1], testShareRate/10)
		if light, heavy := c.use("light"), c.use("heavy"); light.Writes == 0 || heavy.Writes != light.Writes {
			t.Errorf("the spaces count %d and %d writes", light.Writes, heavy.Writes)
		}
	})
}

// meanWrite returns the mean time of a client's writes, which it sends with pauses.
func (c *client) meanWrite(op sdk.Op) (mean time.Duration) {
	const writes = 20
	for range writes {
		letPass(37 * time.Millisecond)
		start := time.Now()
		c.must(op)
		mean += time.Since(start) / writes
	}
	return mean
}

// A single writer hardly notices the flood of another space, and the flood gets all that the writer leaves.
// limits.md promises the factor 6.
func TestQuietSpaceBesideAFlood(t *testing.T) {
	for name, test := range map[string]struct {
		flood  writeLoad
		counts float64
	}{
		"many sessions": {writeLoad{"loud", nil, 200, 1, set("/loud", "x")}, 1},
		"pipelines":     {writeLoad{"loud", nil, 50, 20, set("/loud", "x")}, 1},
		"medium values": {writeLoad{"loud", nil, 20, 1, setSized("/loud", 4<<10)}, 8},
		"large values":  {writeLoad{"loud", nil, 20, 1, setSized("/loud", 8<<10)}, 16},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openSharedCluster(t, testShareRate, "n1")
				c.addSpace("quiet", 1)
				c.addSpace("loud", 1)
				quiet, write := c.login("quiet", 0, 0), set("/quiet", "x")
				alone := quiet.meanWrite(write)
				replies, _ := c.start(test.flood)
				letPass(time.Second)
				replies[0].Store(0)
				start := time.Now()
				beside := quiet.meanWrite(write)
				if t.Logf("a write takes %v alone, and %v beside the flood", alone, beside); beside > 6*alone {
					t.Error("that is too long")
				}
				checkNear(t, "the flood's rate", float64(replies[0].Load())*test.counts/time.Since(start).Seconds(), testShareRate)
				if quiet, loud := c.use("quiet"), c.use("loud"); quiet.Throttled != 0 || loud.Throttled == 0 || loud.Waiting == 0 {
					t.Errorf("%+v\n%+v", quiet, loud)
				}
			})
		})
	}
}

// The flood has filled the log before the quiet space writes, and the disk cannot reach the rate. The queue gets short all
// the same.
func TestQuietSpaceJoinsAFlood(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, 100_000, "n1")
		c.addSpace("quiet", 1)
		c.addSpace("loud", 1)
		c.start(writeLoad{"loud", nil, 20, 25, setSized("/loud", 200)})
		letPass(300 * time.Millisecond)
		quiet, write := c.login("quiet", 0, 0), set("/quiet", "x")
		start := time.Now()
		quiet.must(write)
		first := time.Since(start)
		letPass(2 * time.Second)
		later := quiet.meanWrite(write)
		if t.Logf("the first write has taken %v, and later ones take %v", first, later); later > first/2 {
			t.Error("that is too long")
		}
	})
}

// A space that writes alone has no limit. It gets one when another space writes, and loses it again.
func TestSpaceAloneRunsAtFullSpeed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const rate = 50
		c := openSharedCluster(t, rate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		other := c.login("b", 0, 0)
		replies, _ := c.start(writeLoad{"a", nil, 2, 1, set("/a", "x")})
		measure := func() float64 {
			replies[0].Store(0)
			letPass(time.Second)
			return float64(replies[0].Load())
		}
		full := measure()
		if throttled := c.use("a").Throttled; full < 5*rate || throttled != 0 {
			t.Errorf("alone: %.0f writes, of which %d have waited", full, throttled)
		}
		other.must(set("/b", "x"))
		letPass(time.Second)
		checkNear(t, "after a write of another space", measure(), rate)
		letPass(9 * time.Second)
		checkNear(t, "alone again", measure(), full)
	})
}

// Large writes use up the share of a space for seconds. Its sessions keep their order and stay alive meanwhile, and what
// ends a lock passes at once.
func TestWhatPassesWhileASpaceWaits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const timeout = 4 * time.Second
		c := openSharedCluster(t, 10, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		holder, waiter, leaver := c.login("a", 0, 0), c.login("a", 0, timeout), c.login("a", 0, 0)
		lock := create("/a/lock", "")
		lock.Mode = sdk.ModeEphemeral
		holder.must(lock)
		lease := holder.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}).Result.Attributes.Lease
		c.login("b", 0, 0).must(set("/b", "x"))
		holder.must(set("/a", "x"))
		holder.must(setSized("/a", 40<<10))
		const ahead = 7 // each closes the space for another second
		for range ahead {
			large := c.login("a", 0, 0)
			go func() { _ = large.Submit(t.Context(), 1, new(setSized("/a", 40<<10))) }() // the count of waiting sessions shows a failure
		}
		letPass(200 * time.Millisecond)

		for i, op := range []sdk.Op{set("/a", "1"), get("/a"), set("/a", "2"), get("/a")} {
			if err := waiter.Submit(within(t), uint64(10+i), &op); err != nil {
				t.Fatal(err)
			}
		}
		if err := leaver.Submit(within(t), 2, new(set("/a", "never"))); err != nil {
			t.Fatal(err)
		}
		letPass(time.Millisecond)
		_ = leaver.Close()
		start := time.Now()
		for _, op := range []sdk.Op{
			{Kind: sdk.OpRenewLease, Lease: lease}, {Kind: sdk.OpRevokeLease, Lease: lease}, remove("/a/lock"), {Kind: sdk.OpCloseSession},
		} {
			if holder.must(op); time.Since(start) > 100*time.Millisecond {
				t.Errorf("%v has waited", op.Kind)
			}
		}
		if waiting := c.use("a").Waiting; waiting != ahead+1 {
			t.Errorf("%d sessions wait", waiting)
		}
		for time.Since(start) < timeout*3/2 {
			if m := waiter.ask(sdk.Op{Kind: sdk.OpPing}); m.Kind != sdk.OpPing {
				t.Fatalf("after %v: %+v", time.Since(start), m)
			}
		}
		var got []string
		for m := make([]sdk.Message, 1); len(got) < 4; {
			if _, err := waiter.Next(within(t), m); err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprint(m[0].Cookie, m[0].Code == sdk.OK, string(m[0].Result.Data)))
		}
		if want := []string{"10 true", "11 true1", "12 true", "13 true2"}; !slices.Equal(got, want) {
			t.Errorf("the replies are %q, want %q", got, want)
		}
	})
}

// Sessions that end with writes in flight give their turns back.
func TestEndedSessionsLeaveTheShare(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		c.start(writeLoad{"b", nil, 4, 8, set("/b", "x")})
		for range 5 {
			_, stop := c.start(writeLoad{"a", nil, 4, 8, setSized("/a", 8<<10)})
			letPass(8 * time.Millisecond)
			stop()
			letPass(300 * time.Millisecond)
		}
		checkNear(t, "writes a second", c.rates(time.Second, writeLoad{"a", nil, 4, 8, set("/a", "x")})[0], testShareRate/2)
	})
}

// The writes that wait for their turn stay with their clients, and leave the memory to the other spaces.
func TestWaitingWritesHoldLittleMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		c.login("b", 0, 0).must(set("/b", "x"))
		c.login("a", 0, 0).must(set("/a", "x"))
		c.start(writeLoad{"a", nil, 10, 500, setSized("/a", 4<<10)})
		letPass(time.Second)
		if held := c.nodes[0].GateStats().Memory[sdk.ForWork]; held > 10*80<<10 {
			t.Errorf("ten sessions hold %d KiB", held>>10)
		}
	})
}

// A slow reader of the feed holds back the space that has written much, and not its quiet neighbour.
func TestSlowReaderHoldsOnlyTheLoudSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("quiet", 1)
		c.addSpace("loud", 1)
		quiet := c.login("quiet", 0, 0)
		quiet.must(set("/quiet", "x"))
		replies, _ := c.start(writeLoad{"loud", nil, 4, 1, set("/loud", "x")})
		letPass(time.Second)
		c.nodes[0].backpressure.Receive([]byte(`{"reader":"n9/1","bytes":0}`), time.Now().Add(time.Hour))
		letPass(100 * time.Millisecond)
		replies[0].Store(0)
		if took := quiet.meanWrite(set("/quiet", "x")); took > 5*time.Millisecond || replies[0].Load() > 0 {
			t.Errorf("a quiet write takes %v, and the flood has made %d", took, replies[0].Load())
		}
	})
}

// The notices between members grow with the number of busy spaces. However many there are, a space that writes through all
// members gets no more than its equals, which use one.
func TestSpaceThatUsesAllMembersGainsNothingAmongManySpaces(t *testing.T) {
	for _, count := range []int{3, 6} {
		simulate(t, func(t *testing.T) {
			c := openSharedCluster(t, testShareRate, "n1", "n2", "n3")
			loads := make([]writeLoad, count)
			for i := range loads {
				space := fmt.Sprint("team", i)
				c.addSpace(space, 1)
				loads[i] = writeLoad{account: space, sessions: 3, inFlight: 8, op: set("/"+space, "x")}
			}
			loads[0].members = []int{0, 1, 2}
			rates := c.rates(time.Second, loads...)
			checkNear(t, fmt.Sprintf("the first of %d spaces : the last", count), rates[0]/rates[count-1], 1)
		})
	}
}

// On each kind of slow disk, a busy space keeps most of its rate, and a quiet one beside it waits for two short entries.
// limits.md promises the 70 %.
func TestSchedulerFindsTheRateOfTheLog(t *testing.T) {
	for name, test := range map[string]struct {
		disk   diskSpeed
		flood  writeLoad
		settle time.Duration
		most   time.Duration // for a write of the quiet space
	}{
		"slow syncs":   {diskSpeed{100 * time.Millisecond, 0}, writeLoad{"loud", nil, 4, 200, set("/loud", "x")}, 12 * time.Second, 250 * time.Millisecond},
		"slow bytes":   {diskSpeed{time.Millisecond, 2 * time.Microsecond}, writeLoad{"loud", nil, 4, 200, set("/loud", "x")}, time.Second, 20 * time.Millisecond},
		"1 KiB values": {diskSpeed{time.Millisecond, 300}, writeLoad{"loud", nil, 4, 100, setSized("/loud", 1<<10)}, time.Second, 20 * time.Millisecond},
		"large values": {diskSpeed{time.Millisecond, 100}, writeLoad{"loud", nil, 16, 1, setSized("/loud", 128<<10)}, time.Second, 20 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openSharedClusterOn(t, test.disk, autoRate, "n1")
				c.addSpace("quiet", 1)
				c.addSpace("loud", 1)
				quiet, write := c.login("quiet", 0, 0), set("/quiet", "x")
				replies, _ := c.start(test.flood)
				letPass(time.Second)
				replies[0].Store(0)
				letPass(time.Second)
				alone := float64(replies[0].Load())
				for start := time.Now(); time.Since(start) < test.settle; {
					quiet.meanWrite(write)
				}
				replies[0].Store(0)
				start := time.Now()
				took := quiet.meanWrite(write)
				beside := float64(replies[0].Load()) / time.Since(start).Seconds()
				t.Logf("the flood makes %.0f writes a second alone, and %.0f beside a write of %v", alone, beside, took)
				if beside < 0.7*alone || took > test.most {
					t.Error("one of them is too slow")
				}
			})
		})
	}
}

// The window of each team has room for a write or two.
func TestTwentyBusySpacesGetTheirWeights(t *testing.T) {
	for _, ids := range [][]string{{"n1"}, {"n1", "n2", "n3"}} {
		simulate(t, func(t *testing.T) {
			c := openSharedCluster(t, autoRate, ids...)
			loads := make([]writeLoad, 20)
			for i := range loads {
				space := fmt.Sprint("team", i)
				c.addSpace(space, int64(1+i%4))
				loads[i] = writeLoad{space, []int{0, 1, 2}[:len(ids)], 3 + i%3*9, 8, set("/"+space, "x")}
			}
			rates := c.rates(time.Second, loads...)
			for i := range rates {
				rates[i] /= float64(1 + i%4)
			}
			checkNear(t, fmt.Sprint("on ", ids, " the most for one weight : the least"), slices.Max(rates)/slices.Min(rates), 1)
		})
	}
}

// The session that the scheduler wakes first does not take the whole window.
func TestPipelinesOfOnePartyWriteEqually(t *testing.T) {
	for name, single := range map[string]string{"beside another space": "b", "beside a single writer of their space": "a"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openSharedCluster(t, autoRate, "n1")
				c.addSpace("a", 1)
				c.addSpace("b", 1)
				pipeline := writeLoad{"a", nil, 1, 200, set("/a", "x")}
				rates := c.rates(time.Second, pipeline, pipeline, pipeline, writeLoad{single, nil, 1, 1, set("/"+single, "x")})
				checkNear(t, "the fastest : the slowest", slices.Max(rates[:3])/slices.Min(rates[:3]), 1)
				if t.Logf("%.0f", rates); rates[3] < 50 {
					t.Error("the single writer waits behind long pipelines")
				}
			})
		})
	}
}

// An operator's rate holds for the pipelines of each member, and single writes do not count.
func TestRateLimitsPipelinesBesideSingleWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const rate = testShareRate
		c := openSharedCluster(t, rate, "n1", "n2")
		c.addSpace("a", 1)
		write := set("/a", "x")
		rates := c.rates(time.Second, writeLoad{"a", []int{0}, 2, 200, write}, writeLoad{"a", []int{1}, 20, 20, write}, writeLoad{"a", nil, 1, 1, write})
		checkNear(t, "pipelined at one member", rates[0], rate)
		checkNear(t, "pipelined at the other", rates[1], rate)
	})
}

// A bulk load of large values yields to one single write, and then runs at full speed again. Its own writes, of which it has
// only one in the log meanwhile, are no single ones.
func TestBulkLoadRecoversFromASingleWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedClusterOn(t, diskSpeed{10 * time.Millisecond, 0}, testShareRate, "n1")
		c.addSpace("a", 1)
		replies, _ := c.start(writeLoad{"a", nil, 1, 4, setSized("/a", 16<<10)})
		measure := func() float64 {
			letPass(time.Second)
			replies[0].Store(0)
			letPass(time.Second)
			return float64(replies[0].Load())
		}
		alone := measure()
		c.login("a", 0, 0).must(set("/a", "x"))
		checkNear(t, "after a single write", measure(), testShareRate/32)
		letPass(time.Second)
		if again := measure(); again < alone/2 { // the rate depends on whether its writes share an entry
			t.Errorf("alone again, it makes %.0f of %.0f writes", again, alone)
		}
	})
}

// The disk becomes four times as slow. The window does not stay small until later probes.
func TestWindowFollowsASlowerLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedClusterOn(t, diskSpeed{10 * time.Millisecond, 0}, autoRate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		replies, _ := c.start(writeLoad{"a", nil, 2, 60, set("/a", "x")}, writeLoad{"b", nil, 1, 1, set("/b", "x")})
		letPass(time.Second)
		c.disks[0].Slow(30 * time.Millisecond)
		letPass(5 * time.Second)
		replies[0].Store(0)
		letPass(time.Second)
		if got := replies[0].Load(); got < 1000 {
			t.Errorf("%d writes a second, as with the smallest window", got)
		}
	})
}

// One team has opened the window. Twenty others follow, and each alone would fit into it.
func TestManyModestSpacesDivideAnOpenWindow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedClusterOn(t, diskSpeed{10 * time.Millisecond, 200}, autoRate, "n1")
		loads := make([]writeLoad, 20)
		for i := range loads {
			space := fmt.Sprint("team", i)
			c.addSpace(space, int64(1+i%2))
			loads[i] = writeLoad{space, nil, 1, 120, set("/"+space, "x")}
		}
		c.rates(time.Second, writeLoad{"team0", nil, 1, 400, set("/team0", "x")}, writeLoad{"team1", nil, 1, 1, set("/team1", "x")})
		letPass(time.Second)
		rates := c.rates(time.Second, loads...)
		checkNear(t, "weight 2 : weight 1", rates[1]/rates[0], 2)
	})
}

// submitAll submits operations, and does not wait for their replies.
func (c *client) submitAll(ops ...sdk.Op) {
	c.t.Helper()
	for i := range ops {
		if err := c.Submit(within(c.t), uint64(100+i), &ops[i]); err != nil {
			c.t.Fatal(err)
		}
	}
}

// openRivals returns a cluster in which the spaces "a" and "b" compete.
func openRivals(t *testing.T, rate int, weightOfB int64) *sharedCluster {
	c := openSharedCluster(t, rate, "n1")
	c.addSpace("a", 1)
	c.addSpace("b", weightOfB)
	c.login("b", 0, 0).must(set("/b", "x"))
	c.login("a", 0, 0).must(set("/a", "x"))
	return c
}

// No flood of one team, or of a stranger, holds up the syncs and lease grants of others.
func TestSyncsAndGrantsPassAFlood(t *testing.T) {
	refused := multiOf(slices.Repeat([]sdk.Op{remove("/b/x")}, 500)...)
	for name, flood := range map[string]writeLoad{
		"a team's refused multis":     {"a", nil, 4, 1, refused},
		"a stranger's refused multis": {"", nil, 4, 1, refused},
		"a team's writes outside":     {"a", nil, 4, 1, multiOf(slices.Repeat([]sdk.Op{remove("/x")}, 500)...)},
		"a team's syncs":              {"a", nil, 100, 1, sdk.Op{Kind: sdk.OpSync, Path: "/"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openRivals(t, 200, 1)
				c.start(flood)
				letPass(time.Second)
				for _, account := range []string{"b", ""} {
					other := c.login(account, 0, 0)
					for _, op := range []sdk.Op{{Kind: sdk.OpSync, Path: "/"}, {Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}} {
						start := time.Now()
						if other.must(op); time.Since(start) > 100*time.Millisecond {
							t.Errorf("%v of %q has taken %v", op.Kind, account, time.Since(start))
						}
					}
				}
			})
		})
	}
}

// A team pays for its refused writes in its own space. Who only reads a space cannot spend its share.
func TestWhoPaysForARefusedWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, testShareRate, 1)
		grants := []access.Grant{{Path: "/a", Perms: access.Perms(sdk.PermRead)}}
		c.manage(access.Request{Do: access.AddRole, Name: "a.viewer", Grants: grants})
		c.manage(access.Request{Do: access.AddAccount, Name: "viewer", Roles: []string{"a.viewer"}})
		token, hash := access.NewToken()
		c.manage(access.Request{Do: access.AddToken, Name: "viewer", TokenHash: hash})
		c.tokens["viewer"] = token
		for account, want := range map[string]int64{"a": 1, "viewer": 0, "": 0} {
			a, b := c.use("a").Writes, c.use("b").Writes
			c.login(account, 0, 0).ask(set("/b", "x"))
			if a, b = c.use("a").Writes-a, c.use("b").Writes-b; a != want || b != 0 {
				t.Errorf("for %q the spaces count %d and %d writes", account, a, b)
			}
		}
	})
}

// A light space pipelines writes that are each worth many seconds of its share. The ping behind them is soon read.
func TestPingBehindLargeWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, testShareRate, 100)
		c.start(writeLoad{"b", nil, 4, 32, set("/b", "x")})
		letPass(time.Second)
		light, large, start := c.login("a", 0, 0), setSized("/a", 100<<10), time.Now()
		if light.submitAll(large, large, large, large, sdk.Op{Kind: sdk.OpPing}); time.Since(start) > 3*time.Second {
			t.Errorf("the ping was read after %v", time.Since(start))
		}
	})
}

// A space gets one such write a second, however many sessions it has.
func TestSessionsDoNotMultiplyLargeWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, 100, 100)
		rates := c.rates(4*time.Second, writeLoad{"b", nil, 4, 8, set("/b", "x")}, writeLoad{"a", nil, 30, 3, setSized("/a", 20<<10)})
		if rates[1] < 0.5 || rates[1] > 1.25 {
			t.Errorf("%.2f large writes a second", rates[1])
		}
		checkNear(t, "the other's rate", rates[0], 100)
	})
}

// A multi that repeats the delete of the session's own ephemeral node waits like any other write, unless it is small.
func TestOnlySmallMultisReleaseLocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openRivals(t, 10, 1)
		holder, lock := c.login("a", 0, 0), create("/a/lock", "")
		lock.Mode = sdk.ModeEphemeral
		holder.must(lock)
		for deletes, waits := range map[int]bool{8: false, 9: true} {
			holder.must(setSized("/a", 40<<10))
			start := time.Now()
			holder.ask(multiOf(slices.Repeat([]sdk.Op{remove("/a/lock")}, deletes)...))
			if took := time.Since(start); took > 100*time.Millisecond != waits {
				t.Errorf("%d deletes have taken %v", deletes, took)
			}
		}
	})
}
