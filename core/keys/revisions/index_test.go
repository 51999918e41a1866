package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"testing"
	"weak"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
)

// sortedKeys is a keys.View of a slice.
type sortedKeys struct {
	revision int64
	keys     []sdk.Key
}

func (s sortedKeys) Revision() int64 { return s.revision }

func (s sortedKeys) search(key string) int {
	return sort.Search(len(s.keys), func(i int) bool { return s.keys[i].Key >= key })
}

func (s sortedKeys) in(span sdk.KeySpan) []sdk.Key {
	rest := s.keys[s.search(span.Start):]
	return rest[:sort.Search(len(rest), func(i int) bool { return !span.Has(rest[i].Key) })]
}

func (s sortedKeys) Get(key string) (sdk.Key, bool) {
	if found := s.in(sdk.KeySpan{Start: key}); len(found) > 0 {
		return found[0], true
	}
	return sdk.Key{}, false
}

func (s sortedKeys) Count(span sdk.KeySpan) int64 { return int64(len(s.in(span))) }

func (s sortedKeys) Ascend(span sdk.KeySpan, yield func(sdk.Key) bool) {
	slices.Values(s.in(span))(yield)
}

// bench drives an archive without a server, and on one goroutine.
type bench struct {
	testing.TB
	*indexer
	history *history
	newest  sortedKeys
}

func newBench(t testing.TB, blockSize int, capacity int64) *bench {
	logger := slog.New(slog.DiscardHandler)
	disk := blockfiles.NewDisk(blockfiles.Config{Dir: t.TempDir(), Cipher: ciphertest.Keys{"first"}, Logger: logger})
	b := &bench{TB: t, newest: sortedKeys{revision: 1}}
	b.start(New(Config{Disk: disk, Bytes: 1 << 30, Capacity: capacity, Logger: logger}))
	b.blockSize = blockSize
	return b
}

func (b *bench) start(k *Archive) {
	b.indexer = &indexer{Archive: k, places: make(map[string]int)}
	b.history = &history{id: 1, index: new(index), indexed: true, blocks: k.found, revision: b.newest.revision, base: 1}
	k.roots["/"] = b.history
	k.arrange(b.history)
}

// restart replaces the archive by one that has only its files.
func (b *bench) restart() {
	b.flush(b.Context(), true)
	k := New(b.cfg)
	k.blockSize = b.blockSize
	if err := k.Load(func(string) bool { return true }); err != nil || len(b.indexFiles()) > 0 {
		b.Fatalf("the start has left %q: %v", b.indexFiles(), err)
	}
	compacted := b.history.compacted
	b.start(k)
	b.compact(compacted)
}

func (b *bench) compact(revision int64) {
	b.history.compacted = revision
	b.arrange(b.history)
}

func (b *bench) indexFiles() []string {
	files, _ := filepath.Glob(filepath.Join(b.folder.Path, "*.index"))
	return files
}

// settle writes the full blocks and their summaries.
func (b *bench) settle() {
	written := b.flush(b.Context(), false)
	if err := b.complete(b.Context()); err != nil || !written {
		b.Fatal(written, err)
	}
}

// write makes one revision that puts some keys, or deletes them with nil data.
func (b *bench) write(data []byte, names ...string) {
	var events []sdk.KeyEvent
	revision := b.newest.revision + 1
	for _, name := range names {
		i, e := b.newest.search(name), sdk.KeyEvent{Key: sdk.Key{Key: name}}
		old, existed := b.newest.Get(name)
		if existed {
			e.Previous = &old
		} else {
			old.Created, b.newest.keys = revision, slices.Insert(b.newest.keys, i, old)
		}
		if data == nil {
			b.newest.keys = slices.Delete(b.newest.keys, i, i+1)
		} else {
			e.Key.Data, e.Key.Created, e.Key.Modified, e.Key.Writes, e.Key.Lease = data, old.Created, revision, old.Writes+1, revision%3
			b.newest.keys[i] = e.Key
		}
		if existed || data != nil {
			events = append(events, e)
		}
	}
	if len(events) > 0 {
		b.newest.revision = revision
		b.history.add(revision, revision, events, b.blockSize)
	}
}

// read answers a query as a server does. It calls between after each failed attempt.
func (b *bench) read(span sdk.KeySpan, query sdk.KeyQuery, between func()) sdk.KeyStepResult {
	txn := &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: span, Query: query}}}
	r := b.Read("/", txn)
	defer r.Close()
	for attempt := range 20 {
		r.BeginLocked(b.newest.revision)
		if attempt >= 2 {
			r.Begin(b.Context(), b.newest.revision)
		}
		older := func(revision int64) (keys.View, error) { return r.At(b.newest, revision) }
		result, _, err := keys.Evaluate(b.newest, txn, keys.Options{Older: older})
		err = r.Finish(b.Context(), result, err)
		if err == nil {
			return result.Steps[0]
		} else if !errors.Is(err, ErrAgain) {
			b.Fatal(err)
		}
		between()
	}
	b.Fatalf("the read of %q with %+v does not end", span, query)
	return sdk.KeyStepResult{}
}

func sameKey(a, b sdk.Key) bool {
	return a.Key == b.Key && a.Value == b.Value && bytes.Equal(a.Data, b.Data)
}

// story writes and reads at random, and keeps copies of some revisions.
type story struct {
	*bench
	*rand.Rand
	names  int
	copies []sortedKeys
}

func (s *story) someKey() string { return fmt.Sprintf("/%d/%d", s.IntN(3), s.IntN(s.names)) }

func (s *story) someSpan() sdk.KeySpan {
	spans := [...]sdk.KeySpan{
		sdk.KeyPrefix(""), sdk.KeyPrefix(s.someKey()[:3]), {Start: s.someKey()}, {Start: s.someKey(), End: s.someKey()},
		{Start: s.someKey(), End: noEnd},
	}
	return spans[s.IntN(len(spans))]
}

func (s *story) writeSome(count int) {
	for range count {
		data, names := fmt.Append(nil, s.Uint64()), []string{s.someKey()}
		if s.IntN(3) == 0 {
			data = nil
		}
		for many := s.IntN(60) == 0; many && s.IntN(50) > 0; { // often more than a block
			names = append(names, s.someKey())
		}
		slices.Sort(names)
		s.write(data, slices.Compact(names)...)
	}
}

// list compares the pages of a list at an earlier revision with those of its copy, while the writes go on.
func (s *story) list() {
	then, span := s.copies[s.IntN(len(s.copies))], s.someSpan()
	query := sdk.KeyQuery{Limit: []int64{0, 1, 10, 70}[s.IntN(4)]}
	switch s.IntN(10) {
	case 0:
		query.SortBy, query.Descending = []sdk.KeyField{sdk.KeyData, sdk.KeyModified, sdk.KeyName}[s.IntN(3)], true
	case 1:
		query.MinModified = then.revision / 2
	case 2:
		query.CountOnly = true
	}
	for range 5 {
		query.Revision = 0
		result, _, _ := keys.Evaluate(then, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: span, Query: query}}}, keys.Options{})
		query.Revision = then.revision
		want, got := result.Steps[0], s.read(span, query, func() { s.writeSome(s.IntN(3)) })
		if got.Count != want.Count || got.More != want.More || !slices.EqualFunc(got.Keys, want.Keys, sameKey) {
			s.Fatalf("%q with %+v has %d of %d keys, want %d of %d", span, query, len(got.Keys), got.Count, len(want.Keys), want.Count)
		}
		if !got.More {
			return
		}
		span.Start = got.Keys[len(got.Keys)-1].Key + "\x00"
	}
}

func TestIndexGivesTheKeysThatARevisionHad(t *testing.T) {
	for seed := range uint64(4) {
		s := story{bench: newBench(t, 1<<10, int64(seed%2)<<20), Rand: rand.New(rand.NewPCG(seed, rand.Uint64())), names: 5 << (2 * seed)}
		levels := 0
		for round := range 40 {
			s.writeSome(s.IntN(200))
			s.copies = append(s.copies, sortedKeys{s.newest.revision, slices.Clone(s.newest.keys)})
			switch files := s.indexFiles(); {
			case round%16 == 15:
				s.copies = s.copies[s.IntN(4):]
				s.compact(s.copies[0].revision)
			case round == 25:
				s.restart()
			case round%8 == 5 && len(files) > 0:
				for range 3 {
					_ = os.WriteFile(files[s.IntN(len(files))], make([]byte, s.IntN(2)<<12), 0o600) // the reads show what counts
				}
			}
			if s.IntN(4) > 0 {
				s.settle()
			}
			for range 4 {
				s.list()
			}
			levels = max(levels, len(s.history.index.levels))
		}
		s.write([]byte("last"), s.someKey()) // a compaction keeps its own revision, which must not fill several blocks
		s.compact(s.newest.revision)
		s.settle()
		if levels < 3 || len(s.indexFiles()) > 1 {
			t.Errorf("the index had %d levels, and the compaction has left %q", levels, s.indexFiles())
		}
	}
}

// laterWrites are the kinds of writes that follow the revision of a read of the first ten keys.
var laterWrites = map[string]func(b *bench, i int, data []byte){
	"the ten keys": func(b *bench, i int, data []byte) { b.write(data, fmt.Sprintf("/pods/%06d", i%10)) },
	"all keys":     func(b *bench, i int, data []byte) { b.write(data, fmt.Sprintf("/pods/%06d", i*7%2000)) },
	"new keys":     func(b *bench, i int, data []byte) { b.write(data, fmt.Sprintf("/pods/%06d", 2000+i)) },
	"short lives": func(b *bench, i int, data []byte) {
		b.write([][]byte{data, nil}[i%2], fmt.Sprintf("/pods/000001-%d", i/2))
	},
}

// tenKeys writes 2,000 keys and more, and returns a function that reads the first ten as they were.
func tenKeys(b *bench, later func(*bench, int, []byte), writes, size int) func() {
	data := make([]byte, size)
	for i := range 2000 {
		b.write(data, fmt.Sprintf("/pods/%06d", i))
	}
	revision := b.newest.revision
	for i := range writes {
		later(b, i, data)
	}
	b.settle()
	return func() {
		b.pasts = nil
		got := b.read(sdk.KeyPrefix("/pods/"), sdk.KeyQuery{Revision: revision, Limit: 10}, func() {})
		if got.Count != 2000 || len(got.Keys) != 10 || got.Keys[9].Modified != 11 || len(got.Keys[9].Data) != size {
			b.Fatalf("%+v", got)
		}
	}
}

// A block has about 400 events here, so the writes fill about 100 blocks.
func TestTenKeysCostLittleHoweverManyWritesFollowed(t *testing.T) {
	for name, later := range laterWrites {
		b := newBench(t, 16<<10, 0)
		read := tenKeys(b, later, 40_000, 4)
		b.work.events.Store(0)
		b.work.leaves.Store(0)
		read()
		if events, leaves := b.work.events.Load(), b.work.leaves.Load(); events > 1500 || leaves > 80 {
			t.Errorf("after writes of %s, the read takes %d events and %d leaves", name, events, leaves)
		}
	}
}

// The past has counted some changes of the summary, and would count them again in the blocks.
func TestPastEndsAtASummaryThatIsCutOff(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	read := tenKeys(b, laterWrites["new keys"], 1000, 4)
	s := b.history.index.levels[0][0]
	if err := os.Truncate(filepath.Join(b.folder.Path, s.name), s.size-1); err != nil {
		t.Fatal(err)
	}
	p := &past{scan: scan{archive: b.Archive, history: b.history, at: s.after}, span: sdk.KeyPrefix(""), wanted: 10_000}
	for range 2 {
		if err := p.advance(t.Context(), s.last.revision); !errors.Is(err, errGap) {
			t.Fatal(err)
		}
	}
	read()
}

func TestIndexGivesWayToTheBlocks(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	read := tenKeys(b, laterWrites["all keys"], 4000, 4)
	b.limitIndexes(b.indexBytes() - 1)
	if b.flush(t.Context(), false); len(b.indexFiles()) > 0 {
		t.Errorf("the folder still has %q", b.indexFiles())
	}
	read()
}

// BenchmarkTenKeys reads ten keys at an old revision, with blocks of the usual size that are not in memory.
func BenchmarkTenKeys(b *testing.B) {
	for name, later := range laterWrites {
		for _, writes := range []int{51_200, 512_000} {
			b.Run(fmt.Sprint(name, "/", writes), func(b *testing.B) {
				archive := newBench(b, maxBlock, 0)
				read := tenKeys(archive, later, writes, 256)
				for b.Loop() {
					for _, block := range archive.history.blocks {
						block.shared = weak.Pointer[page]{}
					}
					read()
				}
			})
		}
	}
}

// BenchmarkIndex measures what the index adds to a write, if no block has a key twice.
func BenchmarkIndex(b *testing.B) {
	const writes = 200_000
	archive := newBench(b, maxBlock, 0)
	tenKeys(archive, laterWrites["all keys"], writes, 256)
	for b.Loop() {
		archive.dropIndex(archive.history)
		archive.settle()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/writes, "ns/write")
}
