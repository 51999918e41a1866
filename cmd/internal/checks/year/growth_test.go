//go:build slow && linux

package year

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/sdk"
)

// These flags make the change log and the streams reach their limits early, and the snapshots follow the state.
var shortMemory = []string{
	"--feed.max_bytes=32KiB", "--nats.max_bytes=64KiB", "--snapshot.entries=16", "--snapshot.interval=1s", "--sweep.interval=1s",
}

// The names of what the test measures.
const (
	heap        = "bytes on the heap"
	natsHeap    = "bytes on the heap of NATS"
	goroutines  = "goroutines"
	descriptors = "open files"
	files       = "files and directories"
	snapshot    = "bytes in the newest snapshot"
	startWork   = "allocations of the start"
)

// cost has a number for each of those names.
type cost map[string]int64

// noise is how much the numbers may differ without any leak.
var noise = cost{heap: 384 << 10, natsHeap: 1 << 20, goroutines: 8, descriptors: 8, files: 6, snapshot: 4 << 10, startWork: 8000}

func TestNothingGrowsWithWhatCameAndWent(t *testing.T) {
	grove := program.Grove(t)
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			m := newMembers(t, grove, 1, shortMemory...)[0]
			m.start()
			m.repeat(k, 0, k.n)
			if testing.Short() {
				t.Skip("the race detector has seen this kind come and go, and would make the measurement take minutes")
			}
			for range 3 { // these writes fill the streams, so they have all their files
				m.settle()
			}
			firstStart := m.startCost()

			m.repeat(k, k.n, 2*k.n) // the new process has filled its pools and caches afterwards
			m.replaceLog()
			before := m.cost()
			before[snapshot] = 0 // it may still have the sessions of revoked tokens, which end with their timeout
			m.repeat(k, 2*k.n, 10*k.n)
			m.replaceLog()
			var after cost
			eventually(t, func() error { // some things end after a delay
				m.settle()
				after = m.cost()
				return k.compare(before, after)
			})
			lastStart := m.startCost()
			must(t, k.compare(firstStart, lastStart))
			t.Logf("running: %v\nthen: %v\nat a start: %v\nthen: %v", before, after, firstStart, lastStart)
		})
	}
}

// compare returns an error for each number that has grown.
func (k kind) compare(before, after cost) (err error) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] > before[name]+noise[name]+k.keeps[name]*int64(9*k.n) {
			err = errors.Join(err, fmt.Errorf("%s: %d at first, and %d after %d %s", name, before[name], after[name], 10*k.n, k.name))
		}
	}
	return err
}

// repeat creates and removes the things with some numbers.
func (m *member) repeat(k kind, from, to int) {
	group, ctx := errgroup.WithContext(m.t.Context())
	group.SetLimit(8)
	for i := from; i < to; i++ {
		group.Go(func() error { return k.use(m, ctx, fmt.Sprintf("thing%d", i)) })
	}
	must(m.t, group.Wait())
}

// replaceLog pushes all earlier entries out of the Raft log, which has its own limits and would hide a small leak. The
// writes fail, so neither the tree nor a stream gets them. Then it waits for NATS, whose unpublished changes take megabytes.
func (m *member) replaceLog() {
	for range 140 { // the bytes that the log keeps behind a snapshot, and one file
		m.failToWrite(1_000_000)
	}
	m.settle()
	m.awaitPublished()
}

func (m *member) failToWrite(bytes int) {
	_, err := m.session.Set(m.t.Context(), "/missing", make([]byte, bytes), sdk.AnyVersion)
	if !errors.Is(err, sdk.CodeNoNode) {
		m.t.Fatalf("a write to a missing node: %v", err)
	}
}

// liveHeap returns the bytes that a process uses. The prefix of its profiles selects it.
func (m *member) liveHeap(prefix string) int64 {
	m.profile(prefix+"heap?gc=1&debug=1", `# HeapAlloc = `) // a sync.Pool outlasts one collection
	return m.profile(prefix+"heap?gc=1&debug=1", `# HeapAlloc = `)
}

// settle writes until the member has made a new snapshot, so a start has few entries to apply.
func (m *member) settle() {
	first, _ := m.newestSnapshot()
	eventually(m.t, func() error {
		_, err := m.session.Do(m.t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/tick", Data: make([]byte, 4<<10), ACL: sdk.OpenACL()})
		if name, _ := m.newestSnapshot(); err == nil && name == first {
			return errors.New("the member makes no snapshot")
		}
		return err
	})
}

// awaitPublished waits until the shared stream has the last write of settle. The change log is short, so a stream that is
// a few writes behind would need a gap and a snapshot at the next start.
func (m *member) awaitPublished() {
	tick, _, err := m.session.Exists(m.t.Context(), "/tick")
	must(m.t, err)
	const guest = "" // an account would get a stream of its own
	must(m.t, m.withJetStream(m.t.Context(), guest, func(ctx context.Context, js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, "GROVE")
		if err != nil {
			return err
		}
		last, err := stream.GetMsg(ctx, stream.CachedInfo().State.LastSeq)
		if err != nil {
			return err
		}
		zxid, err := strconv.ParseInt(last.Header.Get("Grove-Zxid"), 10, 64)
		if err == nil && zxid < tick.Mzxid {
			return fmt.Errorf("the stream ends with zxid %d, and the tree with %d", zxid, tick.Mzxid)
		}
		return err
	}))
}

func (m *member) newestSnapshot() (name string, bytes int64) {
	var newest fs.FileInfo
	for path, info := range m.walk() {
		isSnapshot := info.Name() == "state.bin" && !strings.Contains(path, "tmp")
		if isSnapshot && (newest == nil || info.ModTime().After(newest.ModTime())) {
			newest, name, bytes = info, path, info.Size()
		}
	}
	return name, bytes
}

// walk returns all that the data directory has, by its relative path.
func (m *member) walk() map[string]fs.FileInfo {
	all := map[string]fs.FileInfo{}
	_ = fs.WalkDir(os.DirFS(m.Dir), ".", func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Lstat(filepath.Join(m.Dir, path))
		if err == nil { // otherwise the server has just deleted it
			all[path] = info
		}
		return nil
	})
	return all
}

// cost measures the server together with its NATS process.
func (m *member) cost() cost {
	for range 5 { // so the cache of the log, which a snapshot can empty, always has its 4 MiB
		m.failToWrite(1_000_000)
	}
	c := cost{files: int64(len(m.walk()))}
	_, c[snapshot] = m.newestSnapshot()
	for name, prefix := range map[string]string{heap: "", natsHeap: "nats/"} {
		c[name] = m.liveHeap(prefix)
		c[goroutines] += m.profile(prefix+"goroutine?debug=1", `goroutine profile: total `)
	}
	frontends, err := m.Frontends()
	must(m.t, err)
	for _, pid := range append(frontends, m.Pid()) {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
		must(m.t, err)
		c[descriptors] += int64(len(open))
	}
	return c
}

// startCost restarts the member, and measures it. Unlike CPU time, the number of its allocations hardly depends on the
// machine's load. The member gets no large write after the start, because the log's buffers would vary by megabytes.
func (m *member) startCost() cost {
	m.replaceLog()
	m.restart()
	work := m.profile("heap?debug=1", `# Mallocs = `) + m.profile("nats/heap?debug=1", `# Mallocs = `)
	return cost{startWork: work, heap: m.liveHeap(""), natsHeap: m.liveHeap("nats/"), files: int64(len(m.walk()))}
}

// profile returns the number after a label in one of Go's profiles.
func (m *member) profile(name, label string) (number int64) {
	eventually(m.t, func() error {
		text, err := m.send(m.t.Context(), "GET", "http://"+m.Admin+"/debug/pprof/"+name, "")
		found := regexp.MustCompile(label + `(\d+)`).FindStringSubmatch(text)
		if found == nil {
			return errors.Join(err, fmt.Errorf("the profile %s lacks %q", name, label))
		}
		number, err = strconv.ParseInt(found[1], 10, 64)
		return err
	})
	return number
}
