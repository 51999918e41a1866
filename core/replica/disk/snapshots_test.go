package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A node was killed while it wrote a snapshot. The next start deletes the unfinished files and keeps the finished snapshot.
func TestUnfinishedSnapshotIsDeleted(t *testing.T) {
	cfg := stoppedNode(t)
	unfinished := filepath.Join(cfg.Dir, snapshotDir, "1-30-1.tmp")
	if err := errors.Join(os.Mkdir(unfinished, 0o700), os.WriteFile(filepath.Join(unfinished, "state.bin"), []byte("half"), 0o600)); err != nil {
		t.Fatal(err)
	}
	s := mustOpen(t, cfg)
	if _, err := os.Stat(unfinished); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v, want that it does not exist", unfinished, err)
	}
	if list, err := s.Snapshots().List(); err != nil || len(list) != 1 || list[0].Index != 20 {
		t.Errorf("snapshots %v, %v, want that of entry 20", list, err)
	}
}

// Raft opens a snapshot and hands a reader to the state machine, which learns the index of the member list from it.
func TestSnapshotReaderKnowsTheIndexOfTheMembers(t *testing.T) {
	s := mustOpen(t, Config{Dir: t.TempDir()})
	mustStore(t, s, 1, 5)
	mustSnapshot(t, s, 5, "state 5") // with the member list of entry 1
	list, err := s.Snapshots().List()
	if err != nil || len(list) != 1 {
		t.Fatalf("snapshots %v, %v, want one", list, err)
	}
	_, r, err := s.Snapshots().Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for name, reader := range map[string]io.ReadCloser{"plain": r, "counted by raft": wrapped{r}} {
		if got := MembersIndex(reader); got != 1 {
			t.Errorf("%s: member list of entry %d, want 1", name, got)
		}
	}
	if got := MembersIndex(io.NopCloser(strings.NewReader("state"))); got != 0 {
		t.Errorf("another reader: member list of entry %d, want 0", got)
	}
}

// wrapped is a reader in the form in which raft passes it to FSM.Restore.
type wrapped struct{ io.ReadCloser }

func (w wrapped) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }

func TestLargeSnapshotIsSyncedWhileItGrows(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store := mustOpen(t, Config{Dir: t.TempDir()})
	defer store.Close()
	sink, err := store.Snapshots().Create(1, 5, 1, raft.Configuration{}, 1, nil)
	must(err)
	w, err := CompressSnapshot(sink)
	must(err)
	state := make([]byte, 3*syncEvery)
	_, _ = rand.NewChaCha8([32]byte{}).Read(state)
	_, err = w.Write(state)
	must(errors.Join(err, w.Close()))
	if got := sink.(*orderedSink).SnapshotSink.(*snapshotSink).file.unsynced; got >= syncEvery {
		t.Errorf("%d bytes are not synced", got)
	}
	must(sink.Close())
	_, file, err := store.Snapshots().Open(sink.ID())
	must(err)
	defer file.Close()
	r, err := DecompressSnapshot(file)
	must(err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, state) {
		t.Errorf("read %d bytes of %d: %v", len(got), len(state), err)
	}
}

func compress(t testing.TB, text string) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := CompressSnapshot(&file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(w, text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// A snapshot file is smaller than the state, begins with a magic text and version 2, and gives the state back.
func TestSnapshotFormat(t *testing.T) {
	text := strings.Repeat("znode ", 10_000)
	file := compress(t, text)
	if !bytes.HasPrefix(file, []byte("grovsnp\x02")) || len(file) > len(text)/10 {
		t.Errorf("the file has %d bytes and begins with %q", len(file), file[:8])
	}
	r, err := DecompressSnapshot(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); string(got) != text || err != nil {
		t.Errorf("%d bytes, %v, want the text of %d bytes", len(got), err, len(text))
	}
}

// Version 1 was never released.
func TestOtherSnapshotFormatsAreRefused(t *testing.T) {
	for _, file := range []string{"", "grovsnp", "grovsnp\x01state", "grovsnp\x03state", "something else"} {
		if _, err := DecompressSnapshot(strings.NewReader(file)); !errors.Is(err, errSnapshotFormat) {
			t.Errorf("%q: %v, want errSnapshotFormat", file, err)
		}
	}
}

func FuzzDecompressSnapshot(f *testing.F) {
	f.Add(compress(f, "state"))
	f.Add([]byte("grovsnp\x02state"))
	f.Fuzz(func(_ *testing.T, data []byte) {
		r, err := DecompressSnapshot(bytes.NewReader(data))
		if err != nil {
			return
		}
		defer r.Close()
		_, _ = io.Copy(io.Discard, io.LimitReader(r, 1<<20))
	})
}

func TestReadAheadGivesAllBytesAndThenTheError(t *testing.T) {
	for _, size := range []int{0, 1, firstPiece, 2*aheadPieces*largestPiece + 1} {
		want := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(want) // it never fails
		r := newReadAhead(io.NopCloser(io.MultiReader(bytes.NewReader(want), iotest.ErrReader(io.ErrUnexpectedEOF))))
		if got, err := io.ReadAll(r); !errors.Is(err, io.ErrUnexpectedEOF) || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: got %d, and %v", size, len(got), err)
		}
	}
}

// The stream has no end. synctest fails if the goroutine remains.
func TestClosingAReadAheadEndsItsGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReadAhead(io.NopCloser(rand.NewChaCha8([32]byte{})))
		synctest.Wait()
		if err := errors.Join(r.Close(), r.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a read after Close: %v", err)
		}
	})
}
