package core

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
)

// comeBack ends a client's connection and takes its session up again.
func (c *client) comeBack(n *Node) *client {
	info := c.Info()
	_ = c.Close()
	return openClient(c.t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
}

// multi does many operations in few transactions.
func (c *client) multi(count int, op func(i int) sdk.Op) {
	for done := 0; done < count; {
		var ops []sdk.Op
		for ; done < count && len(ops) < 1000; done++ {
			ops = append(ops, op(done))
		}
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	}
}

// TestWhoMissedMuchComesBack: however much a client's watches have missed, it is told what is most of use, the newest, and
// goes on.
func TestWhoMissedMuchComesBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		writer := openClient(t, n, sdk.Login{})
		writer.must(create("/often", ""))
		writer.must(create("/many", ""))
		writer.must(create("/once", "")) // before the others: it must not be lost among them
		seen := writer.must(create("/last", "")).Zxid
		once := writer.must(set("/once", "")).Zxid
		writer.multi(70_000, func(int) sdk.Op { return set("/often", "") })
		writer.multi(70_000, func(i int) sdk.Op { return create(fmt.Sprintf("/many/%d", i), "") })
		often := writer.must(set("/often", "")).Zxid
		changed := func(path string, zxid int64) sdk.Event {
			return sdk.Event{Kind: sdk.EventDataChanged, Path: path, Zxid: zxid}
		}
		c := openClient(t, n, sdk.Login{})
		for _, test := range []struct {
			w    sdk.Watches
			must []sdk.Event
		}{
			{sdk.Watches{Persistent: []string{"/often", "/once"}}, []sdk.Event{changed("/once", once), changed("/often", often)}},
			{sdk.Watches{Recursive: []string{"/"}}, []sdk.Event{changed("/often", often)}},
		} {
			c = c.comeBack(n)
			test.w.RelativeZxid = seen
			c.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &test.w})
			if len(c.events) >= 1<<15 {
				t.Errorf("%v: %d events", test.w, len(c.events))
			}
			for _, e := range test.must {
				if !slices.Contains(c.events, e) {
					t.Errorf("%v: %+v is not told", test.w, e)
				}
			}
			c.must(set("/last", ""))
		}
		paths := make([]string, 1<<17)
		for i := range paths {
			paths[i] = "/gone"
		}
		c = c.comeBack(n)
		c.must(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{Data: paths}})
		if len(c.events) != len(paths) {
			t.Errorf("%d one-shot watches of what is gone: %d events", len(paths), len(c.events))
		}
		c.must(set("/last", ""))
	})
}

// TestComingBackMissesNothing: a client that comes and goes while others write is told of each write once, between what is
// looked through before its turn, what is added until then, and what is told to those who watch.
func TestComingBackMissesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		seen := c.must(create("/a", "")).Zxid
		first, done := seen, make(chan struct{})
		writer := openClient(t, n, sdk.Login{})
		stop := make(chan struct{})
		go func() {
			defer close(done)
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
					_, _ = writer.try(set("/a", fmt.Sprint(i)))
				}
			}
		}()
		random := rand.New(rand.NewPCG(1, 1))
		var told []int64
		for range 60 {
			c = c.comeBack(n)
			if random.IntN(2) == 0 { // it has to wait for its turn
				op := set("/b", "")
				if err := c.Submit(within(t), 7, &op); err != nil {
					t.Fatal(err)
				}
			}
			op := sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{RelativeZxid: seen, Persistent: []string{"/a"}}}
			if err := c.Submit(within(t), 1, &op); err != nil {
				t.Fatal(err)
			}
			for dst, more := make([]sdk.Message, 1), 1+random.IntN(20); more > 0; {
				if _, err := c.Next(within(t), dst); err != nil {
					t.Fatal(err)
				}
				if e := dst[0].Event; e != nil {
					told, seen, more = append(told, e.Zxid), e.Zxid, more-1
				}
			}
		}
		close(stop)
		<-done
		synctest.Wait() // Apply still uses the change log after the last reply
		var want []int64
		batch := make([]sdk.Transaction, 1)
		for at := first; at < seen; at = batch[0].Zxid {
			if count, err := n.sessions.state.Feed.After(at, batch); count == 0 {
				t.Fatal(err)
			}
			if batch[0].Changes[0].Path == "/a" && batch[0].Zxid <= seen {
				want = append(want, batch[0].Zxid)
			}
		}
		if !slices.Equal(told, want) {
			t.Errorf("told of %v, and there were %v", told, want)
		}
	})
}
