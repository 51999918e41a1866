package changelog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func TestReaderKeepsItsChangesWhenTheDiskHasRoomAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := new(smallDisk)
		m := startOn(t, blockfiles.Config{MinFree: 1_000_000, Disk: small}, Config{Bytes: 1 << 20}, 1<<20, nil)
		small.member.Store(m)
		m.cfg.Retain = func(w *feed.Window) { w.Retain(m.Needs(w, 0), 1<<20) }
		small.size.Store(900_000)
		m.write(100)
		small.size.Store(9_000_000)
		time.Sleep(2 * blockfiles.Interval)
		m.write(100)
		if floor, _ := m.reach(); floor != 0 || m.onDisk() == 0 {
			t.Errorf("the floor is %d, and %d bytes are on disk", floor, m.onDisk())
		}
	})
}

func TestFailedRenameGivesNoCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 20}, 1<<20, nil)
		m.write(50)
		blocks := firstFile(m.blocks())[1:]
		if err := os.Mkdir(newFile(m.folder.Path, blocks[0].after.zxid, "").path, 0o700); err != nil {
			t.Fatal(err)
		}
		if copies, err := copyBlocks(blocks, nil, nil); err == nil || copies != nil {
			t.Errorf("%d copies, %v", len(copies), err)
		}
	})
}

// A power cut leaves a file short or filled with zeros. That is damage only before the newest snapshot.
func TestUnsyncedTailIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 20}, 1<<20, nil)
		m.write(200)
		first := firstFile(m.blocks())
		lost, path := first[2], first[0].file.path
		whole, _ := os.ReadFile(path)
		zerosFrom := func(offset int64) []byte { b := bytes.Clone(whole); clear(b[offset:]); return b }
		for name, data := range map[string][]byte{
			"no header": zerosFrom(lost.offset), "no content": zerosFrom(lost.offset + headerSize),
			"cut in a block": whole[:lost.offset+100], "cut after a block": whole[:lost.offset],
		} {
			if err := os.WriteFile(path, data, 0o600); err != nil {
				t.Fatal(err)
			}
			// A session's start can follow the last change of a snapshot.
			for _, snapshot := range []int64{0, lost.after.zxid, lost.after.zxid + 1} {
				if err := Verify(m.dataDir, nil, snapshot); err != nil {
					t.Errorf("%s, after a snapshot at %d: %v", name, snapshot, err)
				}
			}
			if err := Verify(m.dataDir, nil, 150); !errors.Is(err, disk.ErrDamaged) {
				t.Errorf("%s, before the snapshot: %v", name, err)
			}
		}
	})
}

// sealFile returns a file with one block.
func sealFile(t *testing.T, head header, compressed []byte, cipher disk.Cipher) []byte {
	start, err := newFile("", 0, blockfiles.KeyOf(cipher)).head()
	stored, sealErr := seal(nil, &head, compressed, cipher)
	if err != nil || sealErr != nil {
		t.Fatal(err, sealErr)
	}
	return append(start, stored...)
}

// Release 0.4.0 has written the files in testdata. Encryption differs each time, so only clear text must have equal bytes.
func TestFormatIsThatOfTheRelease(t *testing.T) {
	stored := slices.Clone(varied)
	stored[len(stored)-1].Note = nil // that release had no notes
	wantHead, wantContent := encodeLikeVaried(stored)
	read := func(path string, keys ciphertest.Keys) (compressed []byte) {
		blocks, err := scanFile(path)
		if err != nil || len(blocks) != 1 || blocks[0].file.key != keys[0] {
			t.Fatalf("%s has %d blocks: %v", path, len(blocks), err)
		}
		compressed, err = blocks[0].readCompressed(keys)
		content, _ := blockfiles.Decompress(compressed)
		if err != nil || !bytes.Equal(content, wantContent) {
			t.Fatalf("%s has % x: %v", path, content, err)
		}
		return compressed
	}
	released, _ := os.ReadFile("testdata/0.4.0-clear")
	compressed := read("testdata/0.4.0-clear", ciphertest.Keys{""})
	if written := sealFile(t, wantHead, compressed, nil); !bytes.Equal(written, released) {
		t.Errorf("this version writes\n% x\nand the release\n% x", written, released)
	}

	keys, path := ciphertest.Keys{"first"}, filepath.Join(t.TempDir(), "encrypted")
	read("testdata/0.4.0-encrypted", keys)
	if err := os.WriteFile(path, sealFile(t, wantHead, compressed, keys), 0o600); err != nil {
		t.Fatal(err)
	}
	read(path, keys)
}

func TestKeyWhoseIDDoesNotFitWritesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startOn(t, blockfiles.Config{Cipher: ciphertest.Keys{strings.Repeat("k", 256)}}, Config{Bytes: 1 << 20}, 1<<20, nil)
		m.write(50)
		if floor, _ := m.reach(); floor != 0 || m.onDisk() > 0 || !strings.Contains(m.Health().Failure, "has 256 bytes") {
			t.Errorf("the floor is %d, and %d bytes are on disk: %+v", floor, m.onDisk(), m.Health())
		}
	})
}
