package core

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// flood sets a node at a server with 100 MB a second, with many writes in flight, and returns when all are acknowledged.
func flood(t *testing.T, n *Node, path string, writes int) {
	s, err := n.Open(t.Context(), sdk.Login{Timeout: time.Minute})
	if err != nil {
		t.Error(err)
		return
	}
	caller := sdk.NewCaller(s)
	defer func() { _ = caller.Close(t.Context()) }()
	op := sdk.Op{Kind: sdk.OpSetData, Path: path, Data: make([]byte, 64<<10), Version: sdk.AnyVersion}
	for range writes / 8 {
		time.Sleep(5 * time.Millisecond)
		if _, err := caller.CallAll(t.Context(), slices.Repeat([]sdk.Op{op}, 8)...); err != nil {
			t.Error(err)
			return
		}
	}
}

// Clients of two members write many times the size of the change log, and a reader at the third takes one transaction at a
// time, with a round through the log for each. The writers never get far ahead of it, and it misses nothing.
func TestWritersWaitForAReaderAtAnotherMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const writes = 240
		c := openClusterWith(t, Config{Feed: feed.Limits{Bytes: 1 << 20}})
		reader := openClient(t, c.nodes[0], sdk.Login{})
		from := reader.must(create("/a", "")).Zxid
		changes, err := c.nodes[0].Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		var writers sync.WaitGroup
		defer writers.Wait()
		for _, n := range c.nodes[1:] {
			writers.Go(func() { flood(t, n, "/a", writes) })
		}
		got, furthest := make([]sdk.Transaction, 1), int32(0)
		for version := int32(1); version <= 2*writes; version++ {
			if _, err := changes.Next(within(t), got); err != nil || got[0].Changes[0].Version != version {
				t.Fatalf("instead of version %d: %v", version, err)
			}
			time.Sleep(2 * time.Millisecond)
			reader.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			furthest = max(furthest, reader.must(sdk.Op{Kind: sdk.OpExists, Path: "/a"}).Result.Stat.Version-version)
		}
		if furthest > writes {
			t.Errorf("the writers were %d writes ahead of the reader", furthest)
		}
	})
}

// A reader that takes nothing delays writes only briefly. When the server can retain no more, the reader gets an error.
func TestStalledReaderStopsNoWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Feed: feed.Limits{Bytes: 1 << 20}})
		from := openClient(t, n, sdk.Login{}).must(create("/a", "")).Zxid
		changes, err := n.Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		flood(t, n, "/a", 600)
		if _, err := changes.Next(within(t), make([]sdk.Transaction, 1)); !errors.As(err, new(*sdk.CompactedError)) {
			t.Errorf("the reader gets %v", err)
		}
	})
}

// While a write waits for the reader, its session gets answers to its pings, and other clients read and write what the
// reader does not follow.
func TestOnlyFollowedWritesWait(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		held := openClient(t, n, sdk.Login{Timeout: time.Nanosecond})
		grant := func(at time.Time) {
			n.backpressure.Receive([]byte(`{"reader":"n9/1","bytes":0,"paths":["/app/**"]}`), at)
		}
		grant(time.Now().Add(time.Hour)) // this permit does not expire by itself
		write := create("/app", "")
		if err := held.Submit(within(t), 2, &write); err != nil {
			t.Fatal(err)
		}
		if m := held.ask(sdk.Op{Kind: sdk.OpPing}); m.Kind != sdk.OpPing {
			t.Fatalf("the write was answered before the ping: %+v", m)
		}
		c.must(create("/other", ""))
		if m := c.ask(get("/app")); m.Code != sdk.CodeNoNode {
			t.Errorf("the write has not waited: %v", m.Code)
		}
		grant(time.Now())
		await(t, "the permit has expired", func() bool { return c.ask(get("/app")).Code == sdk.OK })
		if slowed := n.Counts().Slowed; slowed != 1 {
			t.Errorf("%d writes count as slowed", slowed)
		}
	})
}

// healthyLog is a log that only reports that it has no trouble.
type healthyLog struct{ log }

func (healthyLog) Trouble() replica.Trouble { return "" }

// A change after a pause comes at once. Those that follow it come together when the reader has lingered.
func TestLingerCollectsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := wired(t, Config{}, healthyLog{})
		n.leadership.become(nil)
		change := func() {
			n.store.Update(func(m *fsm.Machine) {
				m.Zxid++
				m.Feed.Append(sdk.Transaction{Zxid: m.Zxid, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}}})
				n.feeds.wake()
			})
		}
		changes, _ := n.Follow(t.Context(), sdk.Following{Linger: 4 * time.Millisecond})
		start := time.Now()
		for _, after := range []time.Duration{10, 11, 13, 30} {
			time.AfterFunc(after*time.Millisecond, change)
		}
		var got []string
		for range 3 {
			count, _ := changes.Next(t.Context(), make([]sdk.Transaction, 8))
			got = append(got, fmt.Sprint(count, " at ", time.Since(start)))
		}
		if want := []string{"1 at 10ms", "2 at 14ms", "1 at 30ms"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
