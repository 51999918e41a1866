package disk

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/replica/batch"
)

// An encrypted entry that exceeds raft-wal's limit is read after a restart, and so are its neighbours.
func TestEntryOfMoreThan64MiB(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Cipher: ciphertest.Keys{"a"}}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 1)
	data := batch.AppendRecord(batch.New(0, 1), make([]byte, 64<<20))
	must(t, s.StoreLog(&raft.Log{Index: 2, Term: 1, Data: data}))
	mustStore(t, s, 3, 3)
	must(t, s.Close())

	s = mustOpen(t, cfg)
	var got raft.Log
	must(t, s.GetLog(2, &got))
	if !bytes.Equal(got.Data, data) || s.Upkeep().Integrity().Found > 0 {
		t.Errorf("%d bytes of %d, and %+v", len(got.Data), len(data), s.Upkeep().Integrity())
	}
	must(t, s.GetLog(3, &got))
}
