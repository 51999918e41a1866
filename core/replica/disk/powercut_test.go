//go:build powercut

package disk

import (
	"bytes"
	"encoding/binary"
	"flag"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/hashicorp/raft"
)

// .ci/powercut runs the two tests of this file. The first writes a log on a disk that saves what power cuts would leave of
// it, and the second opens each of these images.
var (
	cutDir          = flag.String("powercut.dir", "", "data `folder` on the disk of .ci/powercut")
	cutTell         = flag.String("powercut.tell", "", "`file` from which that disk reads the last acknowledged index")
	cutAcknowledged = flag.Uint64("powercut.acknowledged", 0, "last `index` that was acknowledged before the cut")
)

// openOnCutDisk opens the store with log files so small that it fills several.
func openOnCutDisk(t *testing.T) *Store {
	t.Helper()
	if *cutDir == "" {
		t.Fatal("-powercut.dir is missing: .ci/powercut runs this test")
	}
	return mustOpen(t, Config{Dir: *cutDir, SegmentSize: 512 << 10})
}

// cutEntry returns the entry of an index. Most entries are small, and are written directly. Now and then one that is larger
// than a block makes the next writes buffered again. The term grows every 100 entries.
func cutEntry(index uint64) *raft.Log {
	random := rand.New(rand.NewPCG(index, 7))
	size := 40 + random.IntN(900)
	switch {
	case index%97 == 0:
		size = 5000 + random.IntN(9000)
	case index%31 == 0:
		size = 3000 + random.IntN(900)
	}
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(1 + random.IntN(255))
	}
	return &raft.Log{Index: index, Term: 1 + index/100, Data: data}
}

func TestWriteDuringPowerCuts(t *testing.T) {
	s := openOnCutDisk(t)
	tell, err := os.OpenFile(*cutTell, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tell.Close()
	for index, term := uint64(1), uint64(0); index <= 2000; index++ {
		entry := cutEntry(index)
		if entry.Term != term {
			term = entry.Term
			if err := s.SetUint64(keyCurrentTerm, term); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.StoreLog(entry); err != nil {
			t.Fatal(err)
		}
		if _, err := tell.WriteAt(binary.NativeEndian.AppendUint64(nil, index), 0); err != nil {
			t.Fatal(err)
		}
	}
}

// The store opens, has every acknowledged entry and its term, has no wrong entry, and takes the next one.
func TestOpenAfterPowerCut(t *testing.T) {
	s := openOnCutDisk(t)
	last, err := s.LastIndex()
	if err != nil || last < *cutAcknowledged {
		t.Fatalf("the log ends at %d, and %d was acknowledged; error %v", last, *cutAcknowledged, err)
	}
	if term, err := s.CurrentTerm(); err != nil || term < cutEntry(last).Term {
		t.Fatalf("the term is %d, and %d was stored; error %v", term, cutEntry(last).Term, err)
	}
	for index := uint64(1); index <= last; index++ {
		var got raft.Log
		if err := s.GetLog(index, &got); err != nil || !bytes.Equal(got.Data, cutEntry(index).Data) {
			t.Fatalf("entry %d is not the one that was written; error %v", index, err)
		}
	}
	if err := s.StoreLog(cutEntry(last + 1)); err != nil {
		t.Fatal(err)
	}
}
