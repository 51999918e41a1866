//go:build slow

package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// places returns the offsets in a file that a test changes. It leaves out most unused zeros, and takes a sample of bolt's
// large file, and with -short of all.
func places(data []byte) (offsets []int) {
	for i := range data {
		used := len(trimZeros(data[max(i-4, 0):min(i+4, len(data))])) > 0
		sampled := len(data) > 4<<10 && i%5 != 0 || testing.Short() && i%11 != 0
		if (used || i%499 == 0) && !sampled {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

// One bit changes in the folder of a stopped node, in each byte of each file in turn. The node then either starts with all
// that it had, or refuses, names the file, and changes nothing. It has to refuse only for the snapshot and the entries
// after it.
func TestEveryByteOfAStoppedNodeIsChecked(t *testing.T) {
	t.Parallel()
	cfg := votedNode(t, nil)
	intact := readFiles(t, cfg.Dir)
	for name, data := range intact {
		refused := 0
		for _, offset := range places(data) {
			damaged := intact.flipped(name, offset)
			damaged.write(t, cfg.Dir)
			s, err := open(cfg)
			if err == nil {
				checkVotedNode(t, s)
				must(t, s.Close())
				continue
			}
			refused++
			loss, isLoss := errors.AsType[*Loss](err)
			if !isLoss || !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Base(name)) {
				t.Fatalf("byte %d of %s: %v, want a Loss with the name of the file", offset, name, err)
			}
			if loss.Term != 1 || loss.Index != 12 || !damaged.equal(readFiles(t, cfg.Dir)) {
				t.Fatalf("byte %d of %s: the node had entry %d of term %d, want 12 of 1, or it has changed its files", offset, name, loss.Index, loss.Term)
			}
		}
		if needed := strings.HasSuffix(name, ".wal") || strings.HasPrefix(name, snapshotDir); refused > 0 && !needed {
			t.Errorf("%s has a copy, and the node refuses %d changes of it", name, refused)
		}
	}
}

// The same happens while the node runs. No read returns anything wrong. After a scrub, a new snapshot and the repair, the
// node reports no damage, and can start again.
func TestEveryByteOfARunningNodeIsChecked(t *testing.T) {
	t.Parallel()
	cfg := votedNode(t, nil)
	intact := readFiles(t, cfg.Dir)
	for name, data := range intact {
		found := uint64(0)
		for i, offset := range places(data) {
			if i%3 != 0 && len(data) > 100 {
				continue
			}
			intact.write(t, cfg.Dir)
			s, err := open(cfg)
			must(t, err)
			file, err := os.OpenFile(filepath.Join(cfg.Dir, name), os.O_WRONLY, 0)
			must(t, err)
			_, err = file.WriteAt(intact.flipped(name, offset)[name][offset:][:1], int64(offset))
			must(t, err, file.Close())
			scrubbed := i%2 == 0
			if scrubbed {
				must(t, s.Upkeep().Scrub(func(int) error { return nil }))
			}
			for _, want := range entries(3, 12) {
				before := s.Upkeep().Integrity().Found
				var got raft.Log
				if err := s.GetLog(want.Index, &got); !errors.Is(err, ErrDamaged) && (err != nil || got.Term != 1 || !bytes.Equal(got.Data, want.Data)) {
					t.Fatalf("byte %d of %s: entry %d is %+v, %v", offset, name, want.Index, got, err)
				}
				if scrubbed && s.Upkeep().Integrity().Found > before {
					t.Fatalf("byte %d of %s: the scrub has missed the damage of entry %d", offset, name, want.Index)
				}
			}
			must(t, s.Upkeep().Scrub(func(int) error { return nil }))
			mustSnapshot(t, s, 12, "state 12")
			done, err := s.Upkeep().Repair(12)
			report := s.Upkeep().Integrity()
			if !done || err != nil || len(report.Unrepaired) > 0 {
				t.Fatalf("byte %d of %s: repaired %v, %v, %+v", offset, name, done, err, report)
			}
			found += report.Found
			must(t, s.Close())
			s, err = open(cfg)
			must(t, err)
			if checkVote(t, s); fmt.Sprint(s.End()) != "1 12" {
				t.Fatalf("byte %d of %s: the data end at %s", offset, name, fmt.Sprint(s.End()))
			}
			must(t, s.Close())
		}
		if found == 0 && !testing.Short() {
			t.Errorf("the scrub finds no change of %s", name)
		}
	}
}
