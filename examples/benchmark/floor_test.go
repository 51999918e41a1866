package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// TestMain lets the test program be the floor, as the benchmark is.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == floorName {
		main()
		return
	}
	m.Run()
}

// The floor is a fair limit only if it does the work: an answered write is in two of three logs, and a watcher gets its
// event.
func TestFloorStoresWritesAndTellsWatchers(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := startCluster(t.Context(), floors(""), t.TempDir(), 3)
	defer c.close()
	must(err)
	watcher, err := dial(t.Context(), c.servers[0].client)
	must(err)
	defer watcher.nc.Close()
	must(watcher.do(t.Context(), &sdk.Op{Kind: sdk.OpGetData, Path: "/", Watch: true}))
	must(c.speaks.write(t.Context(), c.servers[0].client))
	copies := 0
	for _, s := range c.servers {
		for _, name := range []string{"wal", "blocks"} {
			log, err := os.Open(filepath.Join(s.dir, name))
			if err != nil {
				continue // no direct writes here
			}
			defer log.Close()
			head, err := io.ReadAll(io.LimitReader(log, 1<<16))
			must(err)
			copies += strings.Count(string(head), string(value))
		}
	}
	if copies < 2 {
		t.Errorf("%d logs have the write", copies)
	}
	frame, err := watcher.frames.Next()
	must(err)
	if h, _, _ := wire.DecodeReplyHeader(frame); h.Xid != wire.XidEvent {
		t.Errorf("the watcher got %+v, want an event", h)
	}
}

func TestDetailsCompareTheFloorWithBothServers(t *testing.T) {
	o := newOutcome(task{table: oneServer, name: "one"})
	for kind, number := range map[string]float64{"grove": 150, "zookeeper": 100, floorName: 200} {
		o.add(kind, map[string]float64{rate: number, p99: 1})
	}
	var details strings.Builder
	printDetails(&details, []*outcome{o})
	if want := "  per second: floor/ZooKeeper 2.0, Grove/floor 0.75\n"; !strings.HasSuffix(details.String(), want) {
		t.Errorf("the details are %q, want %q at their end", details.String(), want)
	}
}
