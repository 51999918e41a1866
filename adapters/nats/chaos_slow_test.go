//go:build slow

package nats

import (
	"slices"
	"testing"
	"time"
)

// Two adapters compete, each is stopped and started in turn, and the server goes away under them in mid-flight.
// It needs real time: on virtual time a wait would end only after the adapters have published everything.
func TestEveryChangeOnceThroughRestarts(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	js := server.js()
	start := func() *adapter { return run(t, configured(t, map[string]any{"url": server.url()}), tree) }
	adapters := []*adapter{start(), start()}
	for round := range 8 {
		had := stored(js)
		tree.grow(500)
		until(t, "on its way", func() bool { return stored(js) > had })
		switch round % 4 {
		case 1:
			server.stop()
			server.start()
		case 3:
			adapters[round/4].stop(t)
			adapters[round/4] = start()
		}
	}
	want := tree.wants()
	until(t, "all stored", func() bool { return stored(js) >= uint64(len(want)) })
	for _, a := range adapters {
		a.stop(t)
	}
	if err := compare(contents(t, js), want); err != nil {
		t.Error(err)
	}
}

// Much more than the window holds comes whole and in order.
func TestPublishesFastInOrder(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	tree.grow(5000)
	began := time.Now()
	run(t, configured(t, map[string]any{"url": server.url()}), tree)
	js := server.js()
	want := tree.wants()
	until(t, "all stored", func() bool { return stored(js) == uint64(len(want)) })
	t.Logf("%d changes in %v", len(want), time.Since(began).Round(time.Millisecond))
	got := contents(t, js)
	if !slices.Equal(got, want) {
		t.Error(compare(got, want))
	}
}
