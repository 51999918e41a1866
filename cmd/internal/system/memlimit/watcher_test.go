package memlimit

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/fstest"
)

// fakeRuntime has a heap whose live bytes are known only after a collection.
type fakeRuntime struct {
	given, limit   int64
	measured, live int64
	cycles         uint64
}

func (r *fakeRuntime) GivenLimit() int64     { return r.given }
func (r *fakeRuntime) SetLimit(bytes int64)  { r.limit = bytes }
func (r *fakeRuntime) Heap() (int64, uint64) { return r.measured, r.cycles }
func (r *fakeRuntime) Collect()              { r.measured, r.cycles = r.live, r.cycles+1 }

const (
	mountV2 = "30 20 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n"
	mountV1 = "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
)

func inMiB(n int64) string { return fmt.Sprintln(n * mib) }

// machine returns the files of an idle machine with 16 GiB, and further ones: a name, then its text.
func machine(files ...string) fstest.MapFS {
	root := fstest.MapFS{
		"proc/meminfo":     {Data: []byte("MemTotal:       16777216 kB\nMemFree: 1 kB\nMemAvailable:   16766976 kB\n")},
		"proc/self/status": {Data: []byte("Name:\tgrove\nRssAnon:\t   10240 kB\n")},
	}
	for ; len(files) > 0; files = files[2:] {
		root[files[0]] = &fstest.MapFile{Data: []byte(files[1])}
	}
	return root
}

// container returns the files in a container with a limit in MiB.
func container(limit int64) fstest.MapFS {
	return machine("proc/self/cgroup", "0::/\n", "proc/self/mountinfo", mountV2, "sys/fs/cgroup/memory.max", inMiB(limit))
}

var discard = slog.New(slog.DiscardHandler)

func TestTightestLimitCounts(t *testing.T) {
	v2 := []string{"proc/self/cgroup", "0::/a/b\n", "proc/self/mountinfo", mountV2, "sys/fs/cgroup/a/b/memory.max", "max\n"}
	v1 := []string{"proc/self/cgroup", "4:memory:/a/b\n1:cpu:/\n0::/\n", "proc/self/mountinfo", mountV1,
		"sys/fs/cgroup/memory/a/b/memory.limit_in_bytes", "9223372036854771712\n"}
	for name, test := range map[string]struct {
		root       fstest.MapFS
		key, given int64
		want       string
	}{
		"no group":           {root: machine(), want: "16384 machine"},
		"v2 without a limit": {root: machine(v2...), want: "16384 machine"},
		"v1 without a limit": {root: machine(v1...), want: "16384 machine"},
		"v2":                 {root: container(512), want: "512 cgroup"},
		"v2 parent":          {root: machine(append(v2, "sys/fs/cgroup/a/memory.max", inMiB(300))...), want: "300 cgroup"},
		"v2 high":            {root: machine(append(v2, "sys/fs/cgroup/a/b/memory.high", inMiB(200))...), want: "200 cgroup"},
		"v2 damaged":         {root: machine(append(v2, "sys/fs/cgroup/a/memory.max", "-3 x")...), want: "16384 machine"},
		"v1 parent":          {root: machine(append(v1, "sys/fs/cgroup/memory/a/memory.limit_in_bytes", inMiB(300))...), want: "300 cgroup"},
		"v1 container with a hidden parent": {root: machine("proc/self/cgroup", "4:cpu,memory:/pods/a b\n",
			"proc/self/mountinfo", `40 36 0:36 /pods/a\040b /sys/fs/cgroup/memory ro master:1 - cgroup cgroup rw,cpu,memory`,
			"sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit "+inMiB(400)), want: "400 cgroup"},
		"another group is mounted": {root: machine("proc/self/cgroup", "0::/ab\n",
			"proc/self/mountinfo", "30 20 0:26 /a /sys/fs/cgroup rw - cgroup2 cgroup2 rw", "sys/fs/cgroup/memory.max", inMiB(100)), want: "16384 machine"},
		"group above the machine": {root: container(99999), want: "16384 machine"},
		"GOMEMLIMIT":              {root: container(512), given: 256 * mib, want: "256 GOMEMLIMIT"},
		"key":                     {root: container(512), key: 128 * mib, given: 256 * mib, want: "128 memory.limit"},
		"key above the group":     {root: container(512), key: 1024 * mib, want: "512 cgroup"},
		"not Linux":               {root: fstest.MapFS{}, want: "0 "},
	} {
		limit, source := New(Config{Limit: test.key, Root: test.root, Runtime: &fakeRuntime{given: test.given}, Logger: discard}).Limit()
		if got := fmt.Sprint(limit/mib, " ", source); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

// The capacities are those of the manual. The collectors of both processes stay below the limit together.
func TestShares(t *testing.T) {
	for _, test := range []struct {
		limit                    int64
		nats                     bool
		capacity, feed, snapshot int64
	}{{256, true, 64, 16, 32}, {256, false, 90, 16, 32}, {2048, true, 602, 64, 0}, {2048, false, 806, 64, 0}, {8192, true, 3059, 64, 0}} {
		r := new(fakeRuntime)
		w := New(Config{NATS: test.nats, Root: container(test.limit), Runtime: r, Logger: discard})
		capacity := (w.Budget(0).Capacity + mib/2) / mib
		if capacity != test.capacity || w.FitFeed(64*mib) != test.feed*mib || int64(w.SnapshotBytes()) != test.snapshot*mib {
			t.Errorf("%+v: capacity %d, feed %d, snapshot %d", test, capacity, w.FitFeed(64*mib), w.SnapshotBytes())
		}
		if test.nats {
			r.limit += w.NATSLimit()
		}
		if r.limit < test.limit*mib/2 || r.limit > test.limit*mib*9/10 {
			t.Errorf("%+v: the collectors have %d bytes", test, r.limit)
		}
	}
}

func TestGivenLimitIsNeverRaised(t *testing.T) {
	r := &fakeRuntime{given: 64 * mib}
	if New(Config{Root: machine(), Runtime: r, Logger: discard}); r.limit != r.given {
		t.Errorf("the limit of the collector is %d", r.limit)
	}
}

// measure measures so many times, and returns the capacity in MiB for a server with 100 MiB of data.
func measure(w *Watcher, times int) int64 {
	w.Budget(100 * mib)
	for range times {
		w.Measure()
	}
	return w.Budget(100*mib).Capacity / mib
}

// Another process of the group lowers the capacity if it keeps its memory. The page cache does not.
func TestOtherProcessesLowerTheCapacity(t *testing.T) {
	root, r := container(532), new(fakeRuntime)
	w := New(Config{Root: root, Runtime: r, Logger: discard})
	use := func(anon int64) {
		root["sys/fs/cgroup/memory.stat"] = &fstest.MapFile{Data: []byte("anon_thp 0\nanon " + inMiB(anon) + "file " + inMiB(400))}
	}
	if use(10); measure(w, samples) != 200 {
		t.Errorf("alone: %+v", w.Budget(0))
	}
	if use(260); measure(w, samples-1) != 200 || r.limit > 250*mib {
		t.Errorf("at first: %+v, limit of the collector %d", w.Budget(0), r.limit)
	}
	if measure(w, 1) != 100 || w.Budget(0).Steady/mib != 200 {
		t.Errorf("later: %+v", w.Budget(0))
	}
	if use(600); measure(w, samples) != 16 {
		t.Errorf("with nothing left: %+v", w.Budget(0))
	}
	if use(10); measure(w, 1) != 200 {
		t.Errorf("alone again: %+v", w.Budget(0))
	}
}

// Watches fill the heap. The data may not grow until they are gone, which an idle server notices too.
func TestFullHeapLowersTheCapacity(t *testing.T) {
	var log bytes.Buffer
	r := new(fakeRuntime)
	w := New(Config{Root: container(532), Runtime: r, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	r.live = 450 * mib
	r.Collect()
	if got := measure(w, samples); got >= 100 || strings.Count(log.String(), "nearly all of its memory") != 1 {
		t.Errorf("capacity %d, log %q", got, log.String())
	}
	r.live = 120 * mib
	if got := measure(w, 3); got != 200 {
		t.Errorf("capacity %d after the watches are gone", got)
	}
}

// After deletes, the last collection still counts the old data as live. That must not lower the capacity.
func TestDeletedDataDoesNotLowerTheCapacity(t *testing.T) {
	r := &fakeRuntime{live: 290 * mib}
	w := New(Config{Root: container(532), Runtime: r, Logger: discard})
	r.Collect()
	w.Budget(200 * mib)
	w.Measure()
	r.live = 20 * mib
	w.Budget(0)
	for range 2 * samples {
		if w.Measure(); w.Budget(0).Capacity != 200*mib {
			t.Fatalf("%+v", w.Budget(0))
		}
	}
	if r.cycles != 2 {
		t.Errorf("the watcher has started %d collections, want one", r.cycles-1)
	}
}
