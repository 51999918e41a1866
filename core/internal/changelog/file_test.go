package changelog

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func TestReaderKeepsItsChangesWhenTheDiskHasRoomAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := new(smallDisk)
		m := start(t, Config{Bytes: 1 << 20, MinFree: 1_000_000, Disk: small}, 1<<20, nil)
		small.member.Store(m)
		m.cfg.Retain = func(w *feed.Window) { w.Retain(m.Needs(w, 0), 1<<20) }
		small.size.Store(900_000)
		m.write(100)
		small.size.Store(9_000_000)
		time.Sleep(2 * interval)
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
		if err := os.Mkdir(newFile(m.dir, blocks[0].after.zxid, "").path, 0o700); err != nil {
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
				if err := Verify(m.cfg.Dir, nil, snapshot); err != nil {
					t.Errorf("%s, after a snapshot at %d: %v", name, snapshot, err)
				}
			}
			if err := Verify(m.cfg.Dir, nil, 150); !errors.Is(err, disk.ErrDamaged) {
				t.Errorf("%s, before the snapshot: %v", name, err)
			}
		}
	})
}
