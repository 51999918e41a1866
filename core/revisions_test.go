package core

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const pastRoot sdk.KeyRoot = "/past"

var everyKey = sdk.KeyPrefix("")

// pastModel writes keys, and remembers every revision.
type pastModel struct {
	t         *testing.T
	random    *rand.Rand
	writer    *client
	czxid     int64
	states    []map[string]sdk.Key // by revision
	events    [][]sdk.KeyEvent     // likewise
	compacted int64
}

func newPastModel(t *testing.T, n *Node, seed uint64) *pastModel {
	m := &pastModel{t: t, random: rand.New(rand.NewPCG(seed, 1)), states: []map[string]sdk.Key{nil, {}}, events: make([][]sdk.KeyEvent, 2)}
	m.connect(n)
	m.writer.must(create(string(pastRoot), ""))
	m.writer.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: string(pastRoot)})
	m.czxid = m.writer.must(get(string(pastRoot))).Result.Stat.Czxid
	m.compact(0)
	return m
}

func (m *pastModel) connect(n *Node) { m.writer = openClient(m.t, n, sdk.Login{}) }

func (m *pastModel) revision() int64 { return int64(len(m.states) - 1) }

func (m *pastModel) compact(revision int64) {
	m.writer.must(set(string(pastRoot), fmt.Sprintf(`{"czxid":%d,"compacted":%d}`, m.czxid, revision)))
	m.compacted = revision
}

// noise returns data that does not compress.
func (m *pastModel) noise(size int) []byte {
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(m.random.Uint32())
	}
	return data
}

func putData(key string, data []byte) sdk.KeyStep {
	return sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Data: data}
}

// write runs steps that concern different keys.
func (m *pastModel) write(steps ...sdk.KeyStep) {
	m.t.Helper()
	m.writer.must(sdk.Op{Kind: sdk.OpKeys, Path: string(pastRoot), Keys: &sdk.KeyTxn{Then: steps}})
	revision, state := m.revision()+1, maps.Clone(m.states[m.revision()])
	var events []sdk.KeyEvent
	for _, step := range steps {
		if step.Kind == sdk.KeyDelete {
			for _, old := range keysIn(state, step.Span) {
				delete(state, old.Key)
				events = append(events, sdk.KeyEvent{Key: sdk.Key{Key: old.Key}, Previous: &old})
				events[len(events)-1].Key.Modified = revision
			}
			continue
		}
		old, existed := state[step.Span.Start]
		e := sdk.KeyEvent{Key: sdk.Key{Key: step.Span.Start, Data: step.Data}}
		if e.Key.Revisions = (sdk.Revisions{Created: cmp.Or(old.Created, revision), Modified: revision, Writes: old.Writes + 1}); existed {
			e.Previous = &old
		}
		state[e.Key.Key], events = e.Key, append(events, e)
	}
	if len(events) > 0 {
		m.states, m.events = append(m.states, state), append(m.events, events)
	}
}

func keysIn(state map[string]sdk.Key, span sdk.KeySpan) (keys []sdk.Key) {
	for _, name := range slices.Sorted(maps.Keys(state)) {
		if span.Has(name) {
			keys = append(keys, state[name])
		}
	}
	return keys
}

func (m *pastModel) someFolder() string {
	return []string{"/a/", "/a/b/", "/c/", "d"}[m.random.IntN(4)]
}

func (m *pastModel) someKey() string { return fmt.Sprint(m.someFolder(), m.random.IntN(6)) }

func (m *pastModel) someSpan() sdk.KeySpan {
	spans := []sdk.KeySpan{everyKey, sdk.KeyPrefix(m.someFolder()), {Start: m.someKey()}, {Start: m.someKey(), End: m.someKey()}}
	return spans[m.random.IntN(len(spans))]
}

func (m *pastModel) writeSome(count int) {
	for range count {
		switch kind := m.random.IntN(20); {
		case kind == 0:
			m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: sdk.KeyPrefix(m.someFolder())})
		case kind < 4:
			m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: sdk.KeySpan{Start: m.someKey()}})
		case kind < 6: // more than a block
			m.write(putData("/a/0", m.noise(9000)), putData("/c/1", m.noise(9000)), putData("d2", []byte{}))
		default:
			m.write(putData(m.someKey(), m.noise(m.random.IntN(600))))
		}
	}
}

func sameKey(a, b sdk.Key) bool {
	return a.Key == b.Key && a.Value == b.Value && bytes.Equal(a.Data, b.Data)
}

func getAt(t *testing.T, n *Node, span sdk.KeySpan, query sdk.KeyQuery) (sdk.KeyStepResult, error) {
	result, err := n.ReadKeys(within(t), pastRoot, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: span, Query: query}}})
	if err != nil {
		return sdk.KeyStepResult{}, err
	}
	return result.Steps[0], nil
}

// wantKeys lists a span at a revision, in pages.
func (m *pastModel) wantKeys(n *Node, span sdk.KeySpan, revision, limit int64) {
	m.t.Helper()
	for want := keysIn(m.states[revision], span); ; want = want[limit:] {
		got, err := getAt(m.t, n, span, sdk.KeyQuery{Revision: revision, Limit: limit})
		if err != nil || got.Count != int64(len(want)) || !slices.EqualFunc(got.Keys, want[:min(len(want), int(limit))], sameKey) {
			m.t.Fatalf("%s at revision %d of %d has %d of %d keys in %q, want %d: %v",
				n.cfg.ID, revision, m.revision(), len(got.Keys), got.Count, span, len(want), err)
		}
		if !got.More {
			return
		}
		span.Start = got.Keys[limit-1].Key + "\x00"
	}
}

// wantEvents follows a span from a revision to the newest.
func (m *pastModel) wantEvents(n *Node, span sdk.KeySpan, from int64) {
	m.t.Helper()
	var got, want []sdk.KeyEvent
	for _, e := range slices.Concat(m.events[from:]...) {
		if e.Key.Modified <= m.compacted {
			e.Previous = nil
		}
		if span.Has(e.Key.Key) {
			want = append(want, e)
		}
	}
	for next := from; next <= m.revision(); {
		batch, err := n.KeyEvents(within(m.t), pastRoot, span, next)
		if err != nil || batch.Revision < next {
			m.t.Fatalf("%s has no events from revision %d of %d: %v", n.cfg.ID, next, m.revision(), err)
		}
		got, next = append(got, batch.Events...), batch.Revision+1
	}
	order := func(a, b sdk.KeyEvent) int {
		return cmp.Or(cmp.Compare(a.Key.Modified, b.Key.Modified), strings.Compare(a.Key.Key, b.Key.Key))
	}
	if !slices.IsSortedFunc(got, order) || !slices.EqualFunc(got, want, func(a, b sdk.KeyEvent) bool {
		return sameKey(a.Key, b.Key) && (a.Previous == nil) == (b.Previous == nil) && (a.Previous == nil || sameKey(*a.Previous, *b.Previous))
	}) {
		m.t.Fatalf("%s has other events in %q from revision %d: %d, want %d", n.cfg.ID, span, from, len(got), len(want))
	}
}

func wantCompacted(t *testing.T, err error, floor int64) {
	t.Helper()
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](err); !ok || compacted.Floor != floor {
		t.Fatalf("got %v, want the floor %d", err, floor)
	}
}

func pastStatus(t *testing.T, n *Node) sdk.KeyStatus {
	t.Helper()
	status, err := n.KeyStatus(t.Context(), pastRoot)
	must(t, err)
	return status
}

// check compares all that a node has since the compaction.
func (m *pastModel) check(n *Node) {
	m.t.Helper()
	must(m.t, n.Sync(within(m.t)))
	floor := max(m.compacted, 1)
	m.wantEvents(n, everyKey, floor)
	m.wantKeys(n, everyKey, floor, 100)
	for range 6 {
		revision := floor + m.random.Int64N(m.revision()-floor+1)
		m.wantKeys(n, m.someSpan(), revision, 1+m.random.Int64N(5))
		m.wantEvents(n, m.someSpan(), revision)
	}
	if got := pastStatus(m.t, n).Floor; got != floor {
		m.t.Fatalf("%s has the floor %d, want %d", n.cfg.ID, got, floor)
	}
	if floor > 1 {
		_, err := getAt(m.t, n, everyKey, sdk.KeyQuery{Revision: floor - 1})
		wantCompacted(m.t, err, floor)
		_, err = n.KeyEvents(m.t.Context(), pastRoot, everyKey, floor-1)
		wantCompacted(m.t, err, floor)
	}
}

// checkAfterLoss checks a node that has lost revisions, and returns its floor.
func (m *pastModel) checkAfterLoss(n *Node) int64 {
	m.t.Helper()
	_, err := n.KeyEvents(within(m.t), pastRoot, everyKey, 1)
	floor := pastStatus(m.t, n).Floor
	wantCompacted(m.t, err, floor+1)
	m.wantEvents(n, everyKey, floor+1)
	m.wantKeys(n, everyKey, floor, 100)
	return floor
}

// smallPast returns the configuration of a node with blocks of 16 KiB, whose change log is of no help.
func smallPast(t *testing.T) Config {
	return Config{
		ID: "n1", Dir: t.TempDir(), Feed: feed.Limits{Bytes: 2 << 10}, KeyHistoryBytes: 1 << 20, MinFree: 1,
		SnapshotTrailing: 1, SegmentSize: 64 << 10,
	}
}

func pastFiles(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "revisions", "*-*")) // not those of the index
	return files
}

// kill closes a node, and leaves its folder as it was before.
func kill(t *testing.T, n *Node) {
	t.Helper()
	synctest.Wait()
	image := filepath.Join(t.TempDir(), "image")
	must(t, os.CopyFS(image, os.DirFS(n.cfg.Dir)), n.Close(), os.RemoveAll(n.cfg.Dir), os.Rename(image, n.cfg.Dir))
}

// snapshotNow saves a snapshot of all that a node has applied.
func (m *pastModel) snapshotNow(n *Node) {
	m.t.Helper()
	m.write(putData(m.someKey(), m.noise(10)))
	time.Sleep(time.Second) // raft catches up with what was applied early
	saveSnapshot(m.t, n)
}

func TestServerKeepsRevisionsLikeTheModel(t *testing.T) {
	for seed := range uint64(4) {
		simulate(t, func(t *testing.T) {
			cfg := smallPast(t)
			n := openNode(t, cfg)
			m := newPastModel(t, n, seed)
			for range 20 {
				m.writeSome(m.random.IntN(15))
				switch m.random.IntN(5) {
				case 0:
					m.compact(m.compacted + m.random.Int64N(m.revision()-m.compacted+1))
				case 1:
					m.snapshotNow(n)
				case 2:
					n = reopen(t, n, cfg)
				case 3:
					kill(t, n)
					n = openNode(t, cfg)
				}
				m.connect(n)
				m.check(n)
			}
			if found := n.Integrity(); found.Found > 0 {
				t.Errorf("seed %d: %+v", seed, found)
			}
		})
	}
}

// writeLarge changes a few keys whose values the events mostly defer.
func (m *pastModel) writeLarge(count int) {
	for range count {
		key, size := fmt.Sprint("/a/", m.random.IntN(5)), []int{0, 1024, 1025, 5000, 20_000}[m.random.IntN(5)]
		switch m.random.IntN(10) {
		case 0:
			m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: sdk.KeySpan{Start: key}})
		case 1:
			m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: sdk.KeyPrefix("/a/")})
		case 2:
			m.write(putData(key, m.noise(size)), putData(fmt.Sprint("/c/", m.random.IntN(20)), m.noise(20_000)))
		case 3: // the same value again
			m.write(putData(key, append([]byte{}, m.states[m.revision()][key].Data...)))
		default:
			m.write(putData(key, m.noise(size)))
		}
	}
}

// Large values stay right through power cuts, compactions, changes of the key, and a quota that drops the oldest files.
func TestDeferredValuesAreLikeTheModel(t *testing.T) {
	for seed := range uint64(4) {
		simulate(t, func(t *testing.T) {
			cfg := smallPast(t)
			cfg.FeedDiskBytes = 256 << 10
			n := openNode(t, cfg)
			awaitLevel(t, n)
			m := newPastModel(t, n, seed)
			trimmed := false
			for round := range 16 {
				m.writeLarge(m.random.IntN(50))
				switch kind := m.random.IntN(4); {
				case round > 11 && kind < 2:
					m.compact(m.compacted + m.random.Int64N(m.revision()-m.compacted+1))
				case kind == 1:
					m.snapshotNow(n)
					cfg.Cipher = []testKeys{{"a", "b"}, {"b", "a"}}[m.random.IntN(2)]
					n = reopen(t, n, cfg)
				case kind == 2:
					kill(t, n)
					n = openNode(t, cfg)
				case kind == 3:
					m.snapshotNow(n)
					synced := pastFiles(cfg.Dir)
					m.writeLarge(10)
					kill(t, n)
					for _, path := range pastFiles(cfg.Dir) {
						if !slices.Contains(synced, path) {
							rewrite(t, path, func(b []byte) []byte { return b[:m.random.IntN(len(b))] })
						}
					}
					n = openNode(t, cfg)
				}
				m.connect(n)
				time.Sleep(2 * time.Second) // the writer keeps the quota
				status := pastStatus(t, n)
				if status.Floor == max(m.compacted, 1) && !trimmed {
					m.check(n)
				} else if status.Floor > m.compacted && status.HistoryBytes < cfg.KeyHistoryBytes/2 {
					t.Fatalf("seed %d: revisions are lost below the quota: %+v", seed, status)
				}
				trimmed = trimmed || status.Floor > max(m.compacted, 1)
				m.wantKeys(n, everyKey, status.Floor, 100)
				if status.Floor < m.revision() {
					m.wantEvents(n, everyKey, status.Floor+1)
				}
				if found := n.Integrity(); found.Found > 0 {
					t.Fatalf("seed %d: %+v", seed, found)
				}
			}
			if !trimmed {
				t.Errorf("seed %d has not reached the quota", seed)
			}
		})
	}
}

// feed.details asks for all previous data. Without a retention, the change log cannot count on the revisions.
func TestEachFolderHasALargeValueOnce(t *testing.T) {
	const puts, keys, size = 40, 10, 64 << 10 // no block has a key twice, so compression finds nothing
	for _, c := range []struct {
		details, retention bool
		changes, revisions int64 // the values in each folder
	}{{false, true, 40, 30}, {true, true, 70, 30}, {false, false, 70, 30}} {
		simulate(t, func(t *testing.T) {
			cfg := Config{ID: "n1", Dir: t.TempDir(), MinFree: 1, FeedDiskBytes: 1 << 30, Feed: feed.Limits{Bytes: 1 << 10, Details: c.details}}
			n := openNode(t, cfg)
			awaitLevel(t, n)
			m := newPastModel(t, n, 1)
			if !c.retention {
				m.writer.must(set(string(pastRoot), ""))
			}
			for i := range puts {
				m.write(putData(fmt.Sprint("/key", i%keys), m.noise(size)))
				synctest.Wait()
			}
			m.snapshotNow(n)
			for folder, want := range map[string]int64{"changes": c.changes, "revisions": c.revisions} {
				if got := bytesIn(cfg.Dir, folder); got/size != want {
					t.Errorf("%+v: %s has %d values", c, folder, got/size)
				}
			}
			m.check(n)
			second := mustReadAll(t, n, sdk.Following{Paths: []string{"/past/key0"}, Details: true})[1].Changes[0]
			if !bytes.Equal(second.Data, m.states[2+keys]["/key0"].Data) || (second.Previous != nil) != (c.changes == 70) {
				t.Errorf("%+v: the change log has another change", c)
			}
		})
	}
}

func TestClusterKeepsRevisionsLikeTheModel(t *testing.T) {
	for seed := range uint64(3) {
		simulate(t, func(t *testing.T) {
			cfg := smallPast(t)
			cfg.KeyHistoryBytes = 2 << 20
			c := openClusterWith(t, cfg)
			m := newPastModel(t, c.nodes[0], seed)
			for round := range 8 {
				away := m.random.IntN(3)
				if m.snapshotNow(c.nodes[away]); m.random.IntN(2) == 0 {
					m.writeSome(10)
				}
				kill(t, c.nodes[away])
				c.nodes[away] = nil
				leader, followers := c.leader()
				m.connect(c.nodes[leader])
				m.writeSome(30)
				switch files := pastFiles(c.dirs[away]); round % 4 {
				case 0:
					m.compact(m.compacted + m.random.Int64N(m.revision()-m.compacted)/2)
				case 1:
					must(t, os.RemoveAll(filepath.Dir(files[0])))
				case 2:
					rewrite(t, files[m.random.IntN(len(files))], func(b []byte) []byte { return flip(b, m.random.IntN(len(b))) })
				}
				if m.random.IntN(3) > 0 { // the member will install a snapshot
					m.snapshotNow(c.nodes[leader])
					m.snapshotNow(c.nodes[followers[0]])
				}
				cfg.ID, cfg.Dir, cfg.Members, cfg.PeerListener = c.list[away].ID, c.dirs[away], c.list, listenAt(t, c.list[away].Addr)
				c.nodes[away] = openNode(t, cfg)
				for _, n := range c.nodes {
					m.check(n)
				}
				m.connect(c.nodes[away])
			}
		})
	}
}

// The new member fetches the revisions, and gives them back when the first has dropped its own.
func TestJoiningMemberFetchesTheRevisions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, joining := smallPast(t), smallPast(t)
		first := openNode(t, cfg)
		m := newPastModel(t, first, 1)
		m.writeSome(100)
		m.snapshotNow(first)
		m.writeSome(3)
		joining.ID, joining.Join, joining.Observer = "n2", []string{peerAddress(first)}, true
		second := openNode(t, joining)
		m.check(second)
		first.revisions.Distrust()
		m.check(first) // it has them from the second
	})
}

// A member lacks revisions while the only one that has them is down. It calls them compacted, and gets them later.
func TestMissingRevisionsComeWhenTheirHolderReturns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		c := openClusterWith(t, cfg)
		m := newPastModel(t, c.nodes[0], 1)
		m.writeSome(50)
		for _, n := range c.nodes {
			m.snapshotNow(n)
		}
		open := func(i int) {
			cfg.ID, cfg.Dir, cfg.Members, cfg.PeerListener = c.list[i].ID, c.dirs[i], c.list, listenAt(t, c.list[i].Addr)
			c.nodes[i] = openQuiet(t, cfg)
		}
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range 2 {
			must(t, os.RemoveAll(filepath.Join(c.dirs[i], "revisions")))
			open(i)
		}
		c.leader()
		time.Sleep(time.Minute)
		m.checkAfterLoss(c.nodes[0])
		open(2)
		time.Sleep(2 * time.Minute)
		m.check(c.nodes[0])
	})
}

func TestCompactionAndQuotaFreeTheDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		onDisk := func(pattern string) (size int64) {
			synctest.Wait()
			files, _ := filepath.Glob(filepath.Join(cfg.Dir, "revisions", pattern))
			for _, path := range files {
				info, err := os.Stat(path)
				must(t, err)
				size += info.Size()
			}
			return size
		}
		for range 200 {
			m.write(putData("/a-key-that-is-so-long-that-the-index-needs-files", m.noise(8000)))
		}
		if index := onDisk("*.index"); index > 0 {
			t.Errorf("without a reader, the index has %d bytes", index)
		}
		m.checkAfterLoss(n)
		m.write(putData("/a", m.noise(32<<10))) // the member measures its files when a block is full
		size, index, vitals := onDisk("*"), onDisk("*.index"), n.Vitals()
		floor := m.checkAfterLoss(n)
		if index == 0 || size-index > 1<<20 || size < 1<<19 || vitals.KeyHistoryBytes != size ||
			vitals.KeyHistoryDropped != uint64(floor-1) {
			t.Errorf("%d bytes, of which the index has %d, the floor %d, %+v", size, index, floor, vitals)
		}
		if m.compact(m.revision()); onDisk("*") > 40<<10 || pastStatus(t, n).HistoryBytes > 40<<10 {
			t.Errorf("the compaction has left %d bytes", onDisk("*"))
		}
		m.check(n)
	})
}

// The delete has more previous values than the change log keeps, and the list more than a reader keeps in memory.
func TestLargeDeleteLosesNoValue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir(), MinFree: 1}
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		for batch := range 12 {
			var steps []sdk.KeyStep
			for i := range 200 {
				steps = append(steps, putData(fmt.Sprintf("/a/%02d-%03d", batch, i), bytes.Repeat(m.noise(40), 100)))
			}
			m.write(steps...)
		}
		full := m.revision()
		m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: everyKey})
		m.snapshotNow(n)
		n = reopen(t, n, cfg)
		m.wantEvents(n, everyKey, full+1)
		m.wantKeys(n, everyKey, full, 500)
		last := slices.MaxFunc(keysIn(m.states[full], everyKey), func(a, b sdk.Key) int { return bytes.Compare(a.Data, b.Data) })
		got, err := getAt(t, n, everyKey, sdk.KeyQuery{Revision: full, SortBy: sdk.KeyData, Descending: true, Limit: 1})
		if err != nil || !sameKey(got.Keys[0], last) {
			t.Errorf("sorting by the data does not find %s: %v", last.Key, err)
		}
	})
}

// A few short puts replace so much data that Apply writes the revision in parts.
func TestLargeOverwriteLosesNoValue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Dir: t.TempDir(), MinFree: 1})
		m := newPastModel(t, n, 1)
		var steps []sdk.KeyStep
		for i := range 20 {
			m.write(putData(fmt.Sprintf("/a/%02d", i), bytes.Repeat(m.noise(100), 5000)))
			steps = append(steps, putData(fmt.Sprintf("/a/%02d", i), m.noise(10)))
		}
		m.write(steps...)
		m.wantEvents(n, everyKey, m.revision())
		m.wantKeys(n, everyKey, m.revision()-1, 500)
	})
}

// The event of the second write has both values, which are more than may wait for the disk.
func TestOneLargeValueDropsNoRevision(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, smallPast(t))
		m := newPastModel(t, n, 1)
		for range 2 {
			m.write(putData("/b/0", m.noise(10)))
			m.write(putData("/a/0", bytes.Repeat(m.noise(100), 25_000)))
			synctest.Wait()
		}
		if dropped := n.Vitals().KeyHistoryDropped; dropped > 0 {
			t.Fatalf("%d revisions are dropped", dropped)
		}
		m.wantEvents(n, everyKey, 2)
	})
}

// A folder of release 0.3.0 has no files, but its snapshot has the change log. Then that release runs in between.
func TestRevisionsComeFromTheChangeLogOfAnEarlierRelease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		cfg.Feed = feed.Default()
		n, dir, old := openNode(t, cfg), filepath.Join(cfg.Dir, "revisions"), filepath.Join(t.TempDir(), "old")
		m := newPastModel(t, n, 1)
		for _, leave := range []func(){func() {}, func() { must(t, os.CopyFS(dir, os.DirFS(old))) }} {
			m.writeSome(40)
			m.snapshotNow(n)
			must(t, n.Close(), os.Rename(dir, old+"next"))
			leave()
			must(t, os.RemoveAll(old), os.Rename(old+"next", old))
			n = openNode(t, cfg)
			m.connect(n)
			m.check(n)
		}
	})
}

// An operator puts back a copy of the log and the snapshots. The revisions that the server had used since are used again.
func TestRevisionsOfAnotherHistoryAreNotServed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, copied := smallPast(t), filepath.Join(t.TempDir(), "copy")
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		must(t, n.Close(), os.CopyFS(copied, os.DirFS(cfg.Dir)))
		for _, dir := range []string{cfg.Dir, copied} {
			time.Sleep(time.Minute)
			cfg.Dir, m.states, m.events = dir, m.states[:2], m.events[:2]
			n = openNode(t, cfg)
			m.connect(n)
			for range 50 {
				m.write(putData(m.someKey(), m.noise(1000)))
			}
			m.snapshotNow(n)
			must(t, n.Close())
			if dir != copied {
				must(t, os.Rename(filepath.Join(dir, "revisions"), copied+"-other"))
			}
		}
		must(t, os.RemoveAll(filepath.Join(copied, "revisions")), os.Rename(copied+"-other", filepath.Join(copied, "revisions")))
		m.checkAfterLoss(openNode(t, cfg))
	})
}

func TestDamagedRevisionsCountAsCompactedOnASingleServer(t *testing.T) {
	for _, place := range []int{20, 100} { // the start finds the header, and the scrub the content
		simulate(t, func(t *testing.T) {
			cfg := smallPast(t)
			cfg.ScrubInterval = time.Second
			n := openNode(t, cfg)
			m := newPastModel(t, n, 1)
			m.writeSome(100)
			m.snapshotNow(n)
			must(t, n.Close(), VerifyChangeLog(cfg.Dir, nil, math.MaxInt64))
			rewrite(t, pastFiles(cfg.Dir)[2], func(b []byte) []byte { return flip(b, place) })
			if err := VerifyChangeLog(cfg.Dir, nil, math.MaxInt64); !errors.Is(err, disk.ErrDamaged) {
				t.Errorf("the check of the folder gives %v", err)
			}
			n = openNode(t, cfg)
			time.Sleep(5 * time.Second)
			if floor := m.checkAfterLoss(n); floor > 60 || n.Integrity().Found != 1 {
				t.Errorf("the floor is %d, %+v", floor, n.Integrity())
			}
			must(t, VerifyChangeLog(cfg.Dir, nil, math.MaxInt64))
		})
	}
}

func TestPowerCutDestroysOnlyRevisionsThatTheLogHas(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		m.writeSome(30)
		m.snapshotNow(n)
		synced := len(pastFiles(cfg.Dir))
		m.writeSome(60)
		kill(t, n)
		for i, path := range pastFiles(cfg.Dir)[synced:] {
			rewrite(t, path, func(b []byte) []byte { return b[:i%2*100] })
		}
		n = openNode(t, cfg)
		if m.check(n); n.Integrity().Found != 0 {
			t.Errorf("%+v", n.Integrity())
		}
	})
}

func TestRevisionsFollowTheKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		m.write(putData("/secret", m.noise(20000)))
		for _, keys := range []testKeys{{"a"}, {"b", "a"}, {"b"}, {"", "b"}} {
			m.snapshotNow(n)
			cfg.Cipher = keys
			must(t, os.WriteFile(pastFiles(cfg.Dir)[0]+".new", []byte("a crash has ended the last change of the key"), 0o600))
			n = reopen(t, n, cfg)
			m.connect(n)
			m.check(n)
			if data, err := os.ReadFile(pastFiles(cfg.Dir)[0]); err != nil || bytes.Contains(data, []byte("/secret")) != (keys[0] == "") {
				t.Errorf("with the keys %q, the file is not as it should be: %v", keys, err)
			}
		}
	})
}

func TestSkippedRevisionsCompactAllBefore(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		m.writeSome(20)
		path := pastRoot.Path("/copied")
		m.writer.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpSetRevision, Path: path, Revisions: sdk.Revisions{Modified: 500}}, {Kind: sdk.OpPut, Path: path, Data: []byte("x")},
		}})
		m.states, m.events = append(m.states, make([]map[string]sdk.Key, 499-len(m.states))...), nil
		m.states = append(m.states, m.states[slices.IndexFunc(m.states[1:], func(s map[string]sdk.Key) bool { return s == nil })])
		for range 2 {
			m.wantKeys(n, everyKey, 499, 100)
			_, err := n.KeyEvents(within(t), pastRoot, everyKey, 499)
			wantCompacted(t, err, 500)
			if batch, err := n.KeyEvents(within(t), pastRoot, everyKey, 500); err != nil || len(batch.Events) != 1 {
				t.Fatalf("%+v, %v", batch, err)
			}
			time.Sleep(time.Second)
			m.connect(n)
			saveSnapshot(t, n)
			n = reopen(t, n, cfg)
		}
		n.store.Update(func(state *fsm.Machine) { // as a restore does
			tree.SkipRevisions(state.Tree, 1000)
			n.revisions.AfterBatch(&state.State)
		})
		_, err := getAt(t, n, everyKey, sdk.KeyQuery{Revision: 1499})
		if wantCompacted(t, err, 1500); pastStatus(t, n).HistoryBytes != 0 {
			t.Errorf("%+v", pastStatus(t, n))
		}
	})
}

func TestRevisionsBeginWithARetentionAndEndWithTheRoot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		cfg.Feed = feed.Default()
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		m.writeSome(40)
		m.writer.must(set(string(pastRoot), "spoiled"))
		m.check(n)
		m.writer.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: string(pastRoot)})
		if _, err := n.KeyEvents(t.Context(), pastRoot, everyKey, 1); !errors.Is(err, sdk.CodeNoNode) {
			t.Errorf("without the root: %v", err)
		}
		m.writer.must(create(string(pastRoot), fmt.Sprintf(`{"czxid":%d}`, m.czxid)))
		m.writer.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: string(pastRoot)})
		m.states, m.events = m.states[:2], m.events[:2]
		m.writeSome(40)
		if synctest.Wait(); pastStatus(t, n).Floor != m.revision() || len(pastFiles(cfg.Dir)) > 0 {
			t.Errorf("without a retention: %+v, and the files %q", pastStatus(t, n), pastFiles(cfg.Dir))
		}
		m.czxid = m.writer.must(get(string(pastRoot))).Result.Stat.Czxid
		m.compact(0)
		m.check(n)
	})
}

// A file is in the way of the folder, and is removed later.
func TestWritesDoNotWaitForTheFilesOfRevisions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n, dir := openNode(t, cfg), filepath.Join(cfg.Dir, "revisions")
		must(t, os.WriteFile(dir, nil, 0o600))
		m := newPastModel(t, n, 1)
		m.writeSome(60)
		synctest.Wait() // the writer tries the disk
		if m.check(n); n.Vitals().KeyHistoryFailure == "" {
			t.Error("the failure is not reported")
		}
		must(t, os.Remove(dir))
		if time.Sleep(2 * time.Second); n.Vitals().KeyHistoryFailure != "" || len(pastFiles(cfg.Dir)) == 0 {
			t.Errorf("%+v", n.Vitals())
		}
		m.check(n)

		m.compact(m.revision())
		synctest.Wait()
		must(t, os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600))
		for range 48 { // more than memory keeps for the disk
			m.write(putData("/a/0", bytes.Repeat(m.noise(100), 1000)))
		}
		synctest.Wait() // the fetcher finds that no member has the dropped revisions
		if m.checkAfterLoss(n); n.Vitals().KeyHistoryDropped == 0 {
			t.Errorf("%+v", n.Vitals())
		}
	})
}

// The files that a read does not need are deleted, and no reader notices it.
func TestReadsSkipTheFilesWithoutTheirKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := smallPast(t)
		n := openNode(t, cfg)
		m := newPastModel(t, n, 1)
		m.write(putData("/quiet/1", m.noise(10)), putData("/quiet/2", m.noise(10)))
		m.write(putData("/busy/1", m.noise(20000)), putData("/busy/2", m.noise(10)), putData("/busy/3", m.noise(10)))
		for range 10 {
			m.write(putData("/busy/2", m.noise(20000)))
		}
		m.write(sdk.KeyStep{Kind: sdk.KeyDelete, Span: everyKey})
		busy := sdk.KeyPrefix("/busy/")
		if _, err := getAt(t, n, busy, sdk.KeyQuery{Revision: 3, Limit: 1}); err != nil { // the first page of a list
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		runtime.GC() // frees the pages
		for _, path := range pastFiles(cfg.Dir)[3:9] {
			must(t, os.Remove(path))
		}
		m.wantKeys(n, sdk.KeySpan{Start: "/quiet/2"}, 2, 1)
		m.wantKeys(n, sdk.KeyPrefix("/quiet/"), 2, 1)
		m.wantEvents(n, sdk.KeyPrefix("/quiet/"), 2)
		m.wantKeys(n, busy, 3, 1)
		if found := n.Integrity(); found.Found > 0 {
			t.Errorf("%+v", found)
		}
	})
}

// A list at one revision has the same keys while a writer continues, also when it is too large to be read under the lock.
func TestEarlierRevisionStaysDuringWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", KeyHistoryBytes: 4 << 20, MinFree: 1})
		m := newPastModel(t, n, 1)
		var steps []sdk.KeyStep
		for i := range smallRead + 100 {
			steps = append(steps, putData(fmt.Sprint("/a/", 1000+i), m.noise(10)))
		}
		m.write(steps...)
		reader, done := *m, make(chan struct{})
		go func() {
			defer close(done)
			m.writeSome(30)
			m.write(steps...)
			m.writeSome(30)
		}()
		for _, limit := range []int64{300, 5000, 300, 5000} {
			reader.wantKeys(n, everyKey, 2, limit)
			time.Sleep(time.Microsecond)
		}
		<-done
		m.check(n)
	})
}

func TestChangeLogKeepsFewChangesOfKeysInMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", FeedDiskBytes: 1 << 30, MinFree: 1})
		m := newPastModel(t, n, 1)
		for range 40 {
			m.write(putData("/a", bytes.Repeat(m.noise(100), 1000)))
		}
		time.Sleep(time.Second)
		n.store.View(func(s *fsm.State) {
			if kept := s.Feed.BytesAfter(s.Feed.Floor()); kept > 5<<20 {
				t.Errorf("the window has %d bytes", kept)
			}
		})
		if got := mustReadAll(t, n, sdk.Following{Paths: []string{"/past/a"}}); len(got) != 40 {
			t.Errorf("a reader gets %d changes", len(got))
		}
	})
}

// BenchmarkEarlierRevisions reads 200,000 events of 20,000 keys.
func BenchmarkEarlierRevisions(b *testing.B) {
	n, err := Open(Config{ID: "n1", Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	for n.Sync(b.Context()) != nil || n.leadership.NotServing() != nil {
		runtime.Gosched()
	}
	root := sdk.NewReopeningCaller(n, sdk.Login{})
	defer root.Close()
	do := func(op sdk.Op) sdk.Result {
		result, err := root.Do(b.Context(), op)
		if err != nil {
			b.Fatal(err)
		}
		return result
	}
	do(create(string(pastRoot), ""))
	do(sdk.Op{Kind: sdk.OpCountRevisions, Path: string(pastRoot)})
	do(set(string(pastRoot), fmt.Sprintf(`{"czxid":%d}`, do(get(string(pastRoot))).Stat.Czxid)))
	name, data := func(i int) string { return fmt.Sprintf("/pods/%05d", i%20_000) }, make([]byte, 256)
	for batch := range 2000 {
		txn := new(sdk.KeyTxn)
		for i := range 100 {
			txn.Then = append(txn.Then, putData(name(100*batch+i), data))
		}
		do(sdk.Op{Kind: sdk.OpKeys, Path: string(pastRoot), Keys: txn})
	}
	read := func(span sdk.KeySpan, query sdk.KeyQuery) func() error {
		return func() error {
			_, err := n.ReadKeys(b.Context(), pastRoot, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: span, Query: query}}})
			return err
		}
	}
	follow := func(from int64) func() error {
		return func() (err error) {
			for batch := (sdk.KeyEvents{Revision: from - 1}); err == nil && batch.Revision < 2001; {
				batch, err = n.KeyEvents(b.Context(), pastRoot, everyKey, batch.Revision+1)
			}
			return err
		}
	}
	for title, run := range map[string]func() error{
		"old key":     read(sdk.KeySpan{Start: name(19_999)}, sdk.KeyQuery{Revision: 300}),
		"missing key": read(sdk.KeySpan{Start: "/none"}, sdk.KeyQuery{Revision: 2}),
		"newest page": read(sdk.KeyPrefix("/pods/"), sdk.KeyQuery{Limit: 500}),
		"recent page": read(sdk.KeyPrefix("/pods/"), sdk.KeyQuery{Revision: 1990, Limit: 500}),
		"old page":    read(sdk.KeyPrefix("/pods/"), sdk.KeyQuery{Revision: 300, Limit: 500}),
		"last events": follow(2001),
		"all events":  follow(1),
	} {
		b.Run(title, func(b *testing.B) {
			for b.Loop() {
				if err := run(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// One revision needs longer to cross the link than the fetcher waits at first.
func TestLargeRevisionCrossesASlowLink(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, joining := smallPast(t), smallPast(t)
		cfg.KeyHistoryBytes, joining.KeyHistoryBytes = 64<<20, 64<<20
		first := openNode(t, cfg)
		m := newPastModel(t, first, 1)
		m.write(putData("/large", m.noise(1536<<10)))
		m.write(putData("/large", nil))
		joining.ID, joining.Join, joining.Observer = "n2", []string{peerAddress(first)}, true
		second := openNode(t, joining)
		m.check(second)

		network, _ := networks.Load(t)
		host, _, _ := net.SplitHostPort(peerAddress(second))
		network.(*simnet.Network).Limit(host, 125_000) // 1 Mbit/s
		second.revisions.Distrust()
		time.Sleep(5 * time.Minute)
		m.check(second)
	})
}
