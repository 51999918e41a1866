package core

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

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
