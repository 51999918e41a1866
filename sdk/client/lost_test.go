package client_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func (o *outages) watch(path string) *client.LastingWatch {
	o.Helper()
	w, err := o.reader.Watch(o.Context(), path, sdk.WatchRecursive)
	o.check(err)
	return w
}

// events returns the events of all writes so far.
func (o *outages) events(w *client.LastingWatch) (events []sdk.Event) {
	o.check(o.reader.Sync(o.Context(), "/"))
	ended, cancel := context.WithCancel(o.Context())
	cancel()
	for {
		e, err := w.Next(ended)
		if err != nil {
			return events
		}
		events = append(events, e)
	}
}

// expect checks the subtrees that a watch was told to read again, and the paths in a cache.
func (o *outages) expect(w *client.LastingWatch, lost string, k *client.Cache, paths string) {
	o.Helper()
	var told []string
	for _, e := range o.events(w) {
		if e.Kind == client.EventLost {
			told = append(told, e.Path)
		}
	}
	o.check(k.Sync(o.Context()))
	shown := slices.Sorted(maps.Keys(contents(k.Snapshot())))
	if strings.Join(told, " ") != lost || strings.Join(shown, " ") != paths {
		o.Errorf("lost %q and cached %q, want %q and %q", told, shown, lost, paths)
	}
}

// readableBy lets one identity read a node, and everybody do the rest.
func (o *outages) readableBy(path string, who sdk.Identity) {
	o.Helper()
	acl := []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermRead, Identity: who}}
	_, err := o.writer.SetACL(o.Context(), path, acl, sdk.AnyVersion)
	o.check(err)
}

// annDigest is the identity of the login ann:secret.
var annDigest = sdk.Identity{Scheme: "digest", ID: "ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM="}

func TestWatcherIsToldOfEventsBeyondTheLimitOfAReplay(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/a/gone", ""))
		w, k := o.watch("/a"), o.cache("/a")
		o.away(func() {
			o.write(dropOp("/a/gone"))
			for _, from := range []int{0, 3200, 6400} {
				var ops []sdk.Op
				for i := range 3200 {
					ops = append(ops, putOp(fmt.Sprint("/a/", from+i), ""), dropOp(fmt.Sprint("/a/", from+i)))
				}
				o.write(ops...)
			}
		})
		o.expect(w, "/a", k, "/a")
		o.away(func() { o.write(putOp("/a/new", "")) })
		o.expect(w, "", k, "/a /a/new")
	})
}

func TestWatcherIsToldOfOtherRights(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/a/b/c", ""), putOp("/a/d", ""))
		w, k := o.watch("/a"), o.cache("/a")
		o.readableBy("/a/b", annDigest)
		o.expect(w, "/a/b", k, "/a /a/b/c /a/d")
		o.readableBy("/a/b/c", annDigest) // its name is hidden too
		o.expect(w, "/a/b", k, "/a /a/d")
		o.away(func() { o.readableBy("/a/b", sdk.Anyone) })
		o.expect(w, "/a/b", k, "/a /a/b /a/d")
		o.away(func() { o.login.Store(&[]client.Credential{{Scheme: "digest", Secret: []byte("ann:secret")}}) })
		o.expect(w, "/a", k, "/a /a/b /a/b/c /a/d")
		o.away(func() {})
		o.expect(w, "", k, "/a /a/b /a/b/c /a/d")
	})
}

func TestWatcherIsToldOfADeleteBelowAClosedParent(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/closed/a", ""))
		o.readableBy("/closed", annDigest)
		w, k := o.watch("/closed/a"), o.cache("/closed/a")
		o.away(func() { o.write(dropOp("/closed/a")) })
		o.expect(w, "/closed/a", k, "")
	})
}

func TestWatcherIsToldOfNodesThatTheChangeLogLeavesOut(t *testing.T) {
	withOutages(t, func(o *outages) {
		w, k := o.watch("/"), o.cache("/a")
		o.away(func() {})
		o.expect(w, "/grove /zookeeper", k, "")
	})
}

func TestWatcherIsToldAroundAServerThatKnowsNoMarker(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/a/b", ""))
		w, k := o.watch("/a"), o.cache("/a")
		o.tamper.Store(new(func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("/a/.grove-"), []byte("/z/.other-")) }))
		o.away(func() { o.readableBy("/a/b", annDigest) })
		o.expect(w, "/a", k, "/a")
		o.readableBy("/a/b", sdk.Anyone)
		o.expect(w, "", k, "/a") // a connection without a marker gets no new kind of event
		o.tamper.Store(nil)
		o.away(func() {})
		o.expect(w, "/a", k, "/a /a/b")
	})
}

func TestWatcherGetsTheLastCreateOfAMulti(t *testing.T) {
	withOutages(t, func(o *outages) {
		w := o.watch("/a")
		o.write(putOp("/a", ""), dropOp("/a"), putOp("/a", ""))
		events := o.events(w)
		if len(events) != 3 || events[2].Kind != sdk.EventCreated {
			o.Errorf("the events are %v", events)
		}
	})
}

// No reply follows the events, so the client cannot know that it has them all, and the server replays the multi.
func TestWatcherGetsTheReplacementOfANodeOnce(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/a", ""))
		w := o.watch("/a")
		o.write(dropOp("/a"), putOp("/a", ""))
		wait(100 * time.Millisecond)
		o.away(func() {})
		events := o.events(w)
		if len(events) != 3 || events[2].Kind != client.EventReconnected {
			o.Errorf("the events are %v", events)
		}
	})
}

// Long paths make the client set its watches again in several requests. The events of an inner watch can then come first.
func TestCacheBesideManyWatches(t *testing.T) {
	withOutages(t, func(o *outages) {
		k := o.cache("/a")
		var inner []string
		for i := range 6 {
			inner = append(inner, fmt.Sprint("/a/", i, strings.Repeat("p", 70<<10)))
			o.watch(inner[i])
		}
		for round := range 5 {
			o.away(func() {
				for _, path := range append([]string{"/a"}, inner...) {
					o.write(putOp(path, fmt.Sprint(round)))
				}
			})
			o.check(k.Sync(o.Context()))
			if !maps.Equal(contents(k.Snapshot()), tree(o.T, o.writer, "/a")) {
				o.Fatalf("round %d: the cache has missed a change", round)
			}
		}
	})
}

// Without that, the change log would soon not reach back to the position of a client that only listens.
func TestPingsAdvanceThePositionOfAWatcher(t *testing.T) {
	withOutages(t, func(o *outages) {
		o.write(putOp("/a", ""))
		w, k := o.watch("/a"), o.cache("/b")
		o.readableBy("/a", sdk.Anyone)
		wait(5 * time.Second)
		o.away(func() {})
		o.expect(w, "/a", k, "") // once
	})
}

func TestALogTellsLostEventsFromAReconnect(t *testing.T) {
	if got := fmt.Sprint(client.EventLost, client.EventReconnected); got != "EventsLost None" {
		t.Errorf("the two kinds print as %q", got)
	}
}
