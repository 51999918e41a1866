package session_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// TestSlowWrites: a write that takes long is reported with its parts, when its reply is taken or nobody will take it.
func TestSlowWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		var slow []*session.Slow
		watch := &session.Stopwatch{Limit: time.Second, Report: func(w *session.Slow) { slow = append(slow, w) }}
		node.served.Time(watch)
		write := func(path string, committed, applied, taken time.Duration) {
			if err := node.served.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpSetData, Path: path}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(committed)
			watch.Index, watch.Arrived = 5, session.Elapsed()
			if time.Sleep(applied); taken > 0 {
				node.apply(t)
				time.Sleep(taken)
				node.poll()
			}
		}
		write("/fast", 300*time.Millisecond, 300*time.Millisecond, time.Hour)
		if len(slow) != 0 {
			t.Errorf("%+v is not slow in the server", slow[0])
		}
		write("/slow", 2*time.Second, 3*time.Second, 4*time.Second)
		write("/lost", time.Minute, 0, 0)
		node.served.End(sdk.ErrSessionClosed)
		synctest.Wait()
		if len(slow) != 2 {
			t.Fatalf("%d are reported", len(slow))
		}
		for i, want := range []session.Slow{
			{Path: "/slow", Index: 5, Log: 2 * time.Second, Apply: 3 * time.Second, Reply: 4 * time.Second, Given: true},
			{Path: "/lost", Log: time.Minute},
		} {
			got := slow[i]
			if got.Path != want.Path || got.Index != want.Index || got.Queue != 0 || got.Log != want.Log || got.Apply != want.Apply ||
				got.Reply != want.Reply || got.Given != want.Given {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	})
}

// slowNode takes its time for each step of a read.
type slowNode struct {
	*fakeNode
	catchUp, lock, prepare, read time.Duration
}

func (n *slowNode) CatchUp(bool)                    { time.Sleep(n.catchUp) }
func (n *slowNode) TryRLock() bool                  { return n.lock == 0 }
func (n *slowNode) RLock()                          { time.Sleep(n.lock) }
func (n *slowNode) Prepare([]sdk.Identity, *sdk.Op) { time.Sleep(n.prepare) }

func (n *slowNode) Read(*session.Served, []sdk.Identity, *sdk.Op) (sdk.Result, sdk.Code) {
	time.Sleep(n.read)
	return sdk.Result{}, sdk.OK
}

// TestSlowReads: a read that takes long is reported with its path and its parts, whatever it has waited for.
func TestSlowReads(t *testing.T) {
	const long = 2 * time.Second
	type parts struct{ queue, state, read time.Duration }
	for what, test := range map[string]struct {
		node     slowNode
		requests []sdk.OpKind
		want     []parts
	}{
		"quick":          {slowNode{lock: time.Millisecond}, []sdk.OpKind{sdk.OpGetData}, nil},
		"catching up":    {slowNode{catchUp: long}, []sdk.OpKind{sdk.OpGetData}, []parts{{state: long}}},
		"pipelined":      {slowNode{lock: long}, []sdk.OpKind{sdk.OpPing, sdk.OpExists}, []parts{{state: long}}},
		"long list":      {slowNode{prepare: long, read: long}, []sdk.OpKind{sdk.OpGetChildren}, []parts{{read: 2 * long}}},
		"behind a write": {slowNode{}, []sdk.OpKind{sdk.OpSetData, sdk.OpGetData}, []parts{{queue: long}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &test.node
			node.fakeNode = newFakeNode()
			node.served = session.NewServed(node, sdk.SessionInfo{ID: 7, Timeout: time.Minute}, 0, 1, session.DefaultWindow, nil)
			var got []parts
			node.served.Time(&session.Stopwatch{Limit: time.Second, Report: func(r *session.Slow) {
				if !r.Kind.Writes() && r.Path == "/a" {
					got = append(got, parts{r.Queue, r.State, r.Read})
				}
			}})
			for i, kind := range test.requests {
				if err := node.served.Submit(t.Context(), uint64(i), &sdk.Op{Kind: kind, Path: "/a"}); err != nil {
					t.Fatal(err)
				}
			}
			if time.Sleep(long); len(node.log) > 0 {
				node.apply(t)
			}
			if node.poll(); !slices.Equal(got, test.want) {
				t.Errorf("%s: got %+v, want %+v", what, got, test.want)
			}
		})
	}
}
