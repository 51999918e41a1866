package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"
)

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
