package core

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// TestLimitsOfASession: who has as much unanswered as it may has to wait with more, and who watches more than it may is
// let go; another session goes on.
func TestLimitsOfASession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxUnanswered: 2, MaxWatches: 3})
		greedy, other := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		now, cancel := context.WithCancel(t.Context())
		cancel()
		watched := func(path string) *sdk.Op { return &sdk.Op{Kind: sdk.OpExists, Path: path, Watch: true} }
		for i, want := range []error{nil, nil, context.Canceled} {
			if err := greedy.Submit(now, uint64(i), watched("/a")); !errors.Is(err, want) {
				t.Errorf("request %d: %v, want %v", i+1, err, want)
			}
		}
		if got, err := greedy.Next(t.Context(), make([]sdk.Message, 9)); got != 2 || err != nil {
			t.Fatalf("%d answers, %v", got, err)
		}
		for _, path := range []string{"/b", "/b", "/c", "/c"} { // a watch that it has already does not count, also at the limit
			greedy.ask(*watched(path))
		}
		if m, err := greedy.try(*watched("/d")); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("the session goes on: %v, %v", m, err)
		}
		other.must(create("/a", ""))
		back := openClient(t, n, sdk.Login{})
		if m, err := back.try(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			Exist: []string{"/b", "/c"}, Persistent: []string{"/b"}, Recursive: []string{"/c"},
		}}); !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("too many watches that are set again do not end the session: %v, %v", m, err)
		}
	})
}

func TestLimitsThatAreNone(t *testing.T) {
	for _, cfg := range []Config{{MaxUnanswered: -1}, {MaxUnanswered: session.MaxWindow + 1}, {MaxWatches: -1}} {
		cfg.ID, cfg.Dir = "n1", t.TempDir()
		if node, err := Open(cfg); err == nil {
			t.Errorf("%+v is taken", cfg)
			_ = node.Close()
		}
	}
}

// A connection with many watches leaves none behind, while writes fire them.
func TestManyWatchesOfAClosedConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, seen := watchingApp(t, n)
		var path string
		for i := range 20 * dropAtOnce {
			path = fmt.Sprint("/app/", i)
			c.must(sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchPersistent, Path: path})
		}
		writer, left := openClient(t, n, sdk.Login{}), make(chan struct{})
		go func() {
			defer close(left)
			c.leave(seen)
		}()
		writer.must(create(path, ""))
		<-left
		c.backAt(n, seen)
		n.sessions.lock.Lock()
		defer n.sessions.lock.Unlock()
		if got := n.connections.watch.Len(); got != 1 {
			t.Errorf("%d watches, want the one that was set again", got)
		}
	})
}
