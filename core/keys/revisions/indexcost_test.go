package revisions

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"weak"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
)

// keptBytes returns the bytes of keys and leaves that the index has in memory.
func (b *bench) keptBytes() (kept int) {
	for _, level := range b.history.index.levels {
		for _, s := range level {
			kept += len(s.held)
			for _, l := range s.leaves {
				kept += len(l.first)
			}
		}
	}
	return kept
}

// obstruct makes the reads of a file fail without damage, and returns a function that ends that.
func (b *bench) obstruct(name string) func() {
	path := filepath.Join(b.folder.Path, name)
	if err := errors.Join(os.Rename(path, path+".away"), os.Symlink(name, path)); err != nil {
		b.Fatal(err)
	}
	return func() {
		if err := os.Rename(path+".away", path); err != nil {
			b.Fatal(err)
		}
	}
}

func TestIndexWaitsForAReaderOfAnOldRevision(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	b.history.indexed = false
	readOld := tenKeys(b, laterWrites["all keys"], 2000, 4)
	b.read(sdk.KeyPrefix("/pods/"), sdk.KeyQuery{Revision: b.newest.revision - 1}, func() {})
	b.settle()
	if levels := len(b.history.index.levels); levels > 0 {
		t.Errorf("without a reader of an old revision, the index has %d levels", levels)
	}
	readOld()
	b.settle()
	if len(b.history.index.levels) == 0 {
		t.Error("the reader has not started the indexer")
	}
}

func TestIndexKeepsNoCopiesOfOneLongKey(t *testing.T) {
	b, key := newBench(t, 4<<10, 0), strings.Repeat("k", 4<<10)
	for range 100 {
		b.write([]byte{1}, key)
	}
	b.settle()
	if kept := b.keptBytes(); kept >= len(key) || len(b.history.index.levels) < 3 {
		t.Errorf("%d levels keep %d bytes", len(b.history.index.levels), kept)
	}
}

// The first long key fills the first leaf of each summary, so the second leaf begins with the other.
func TestIndexStopsAtItsPartOfTheCapacity(t *testing.T) {
	const capacity = 256 << 10
	b, long := newBench(t, 16<<10, capacity), strings.Repeat("k", 2<<10)
	var log bytes.Buffer
	b.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	for range 100 {
		b.write([]byte{1}, "a", long[1:], long)
	}
	b.settle()
	b.settle()
	if kept := b.keptBytes(); kept < len(long) || kept > capacity/16+len(long) || strings.Count(log.String(), "has no room") != 1 {
		t.Errorf("the index keeps %d bytes, and the log has %q", kept, &log)
	}
	got := b.read(sdk.KeyPrefix(""), sdk.KeyQuery{Revision: 3}, func() {})
	if len(got.Keys) != 3 || got.Keys[2].Modified != 3 {
		t.Errorf("revision 3 has %d keys", len(got.Keys))
	}
	b.compact(b.newest.revision)
	if memory := b.indexMemory(); memory > 2*int64(len(long)) {
		t.Errorf("after a compaction the index counts %d bytes", memory)
	}
}

// The writes fill about 20 blocks, of which only the newest two have a summary.
func TestPagesReadTheBlocksWithoutSummariesOnce(t *testing.T) {
	const revision, writes = 2001, 8000
	b := newBench(t, 16<<10, 0)
	tenKeys(b, laterWrites["all keys"], writes, 4)
	summaries := b.history.index.levels[0]
	from := summaries[len(summaries)-2].after
	b.dropSummaries(b.history, func(s *summary) bool { return s.after.before(from) })
	b.work.events.Store(0)
	span := sdk.KeyPrefix("/pods/")
	for page := range int64(20) {
		got := b.read(span, sdk.KeyQuery{Revision: revision, Limit: 100, NoData: true}, func() {})
		if got.Count != 2000-100*page || len(got.Keys) != 100 || got.Keys[0].Modified != 2+100*page {
			t.Fatalf("page %d has %d of %d keys", page, len(got.Keys), got.Count)
		}
		span.Start = got.Keys[99].Key + "\x00"
	}
	if events := b.work.events.Load(); events > writes {
		t.Errorf("the list takes %d events", events)
	}
}

func TestReadOfEveryKeyTakesTwoAttempts(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	tenKeys(b, laterWrites["all keys"], 2000, 4)
	for _, query := range []sdk.KeyQuery{{}, {MinModified: 5}, {Limit: 1, Descending: true}, {Limit: 1, SortBy: sdk.KeyCreated}} {
		attempts := 1
		b.pasts, query.Revision = nil, 2001
		b.read(sdk.KeyPrefix("/pods/"), query, func() { attempts++ })
		if attempts > 2 {
			t.Errorf("%+v takes %d attempts", query, attempts)
		}
	}
}

func TestIndexerPassesABlockThatItCannotRead(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	tenKeys(b, laterWrites["all keys"], 2000, 4)
	all, block := len(b.history.index.levels[0]), b.history.blocks[5]
	b.dropIndex(b.history)
	block.shared = weak.Pointer[page]{}
	b.obstruct(block.name())
	err := b.complete(t.Context())
	if made := len(b.history.index.levels[0]); !errors.Is(err, syscall.ELOOP) || made != all-1 {
		t.Errorf("the indexer has made %d of %d summaries: %v", made, all, err)
	}
}

func TestSummaryOutlastsAnErrorThatIsNoDamage(t *testing.T) {
	b := newBench(t, 16<<10, 0)
	read := tenKeys(b, laterWrites["all keys"], 2000, 4)
	s, stored := b.history.index.levels[0][6], b.indexBytes()
	restore := b.obstruct(s.name)
	txn := &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: sdk.KeyPrefix("/pods/")}}}
	r := b.Read("/", txn)
	r.Begin(t.Context(), b.newest.revision)
	then, _ := r.At(b.newest, 2001)
	result, _, err := keys.Evaluate(then, txn, keys.Options{})
	err = r.Finish(t.Context(), result, err)
	r.Close()
	if !errors.Is(err, syscall.ELOOP) || b.indexBytes() != stored || len(b.pasts) > 0 {
		t.Errorf("the index has %d of %d bytes, and %d pasts wait: %v", b.indexBytes(), stored, len(b.pasts), err)
	}
	restore()
	read()
}
