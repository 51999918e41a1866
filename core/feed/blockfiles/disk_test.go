package blockfiles

import (
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	minFree = 500
	usable  = 1200 // above minFree
)

// volume is a disk with two folders and other files. It only counts their bytes.
type volume struct {
	disk.FileSystem
	folders [2]*Folder
	stored  [2]int64
	others  int64
	broken  error
}

func newVolume() *volume {
	v := new(volume)
	d := NewDisk(Config{MinFree: minFree, Disk: v, Logger: slog.New(slog.DiscardHandler)})
	v.folders = [2]*Folder{d.Folder(Kind{}), d.Folder(Kind{})}
	return v
}

// spare returns the free bytes above minFree.
func (v *volume) spare() int64 { return usable - v.stored[0] - v.stored[1] - v.others }

func (v *volume) FreeBytes(string) (uint64, error) { return uint64(minFree + v.spare()), v.broken }

// fill lets a folder grow or shrink to what it wants, as far as it has room.
func (v *volume) fill(i int, wants int64) {
	v.folders[i].SetStored(v.stored[i])
	v.stored[i] = max(min(wants, v.folders[i].Room()), 0)
	v.folders[i].SetStored(v.stored[i])
}

// settle gives both folders two rounds.
func (v *volume) settle(wants [2]int64) {
	for round := range 4 {
		v.fill(round%2, wants[round%2])
	}
}

func TestFoldersShareHalfOfTheDisk(t *testing.T) {
	v := newVolume()
	for _, step := range []struct {
		about       string
		others      int64
		wants, gets [2]int64
	}{
		{"one folder alone has the whole half", 0, [2]int64{9999, 0}, [2]int64{600, 0}},
		{"it yields what the other needs", 0, [2]int64{9999, 100}, [2]int64{500, 100}},
		{"but no more than an equal part", 0, [2]int64{9999, 9999}, [2]int64{300, 300}},
		{"both give way to other files", 400, [2]int64{9999, 9999}, [2]int64{200, 200}},
		{"the second takes what the first leaves", 400, [2]int64{50, 9999}, [2]int64{50, 350}},
		{"both leave a short disk", 1250, [2]int64{9999, 9999}, [2]int64{0, 0}},
	} {
		v.others = step.others
		v.settle(step.wants)
		if v.stored != step.gets {
			t.Errorf("%s: the folders have %v, want %v", step.about, v.stored, step.gets)
		}
	}
}

// The stream of NATS takes half of what is spare without it whenever it opens, and never shrinks. The folders want random
// amounts, and work in any order, so one may hang for long.
func TestFoldersAndStreamCannotFillTheDisk(t *testing.T) {
	for seed := range uint64(500) {
		v, random := newVolume(), rand.New(rand.NewPCG(seed, 0))
		for range 30 {
			if who := random.IntN(3); who < 2 {
				v.fill(who, random.Int64N(usable))
			} else {
				v.others = max(v.others, (v.spare()+v.others)/2)
			}
			if v.spare() <= 0 {
				t.Fatalf("seed %d: the folders take %v, and the stream %d", seed, v.stored, v.others)
			}
		}
		v.settle([2]int64{usable, usable})
		if v.spare() < usable/4 {
			t.Fatalf("seed %d: at rest the folders take %v, and the stream %d", seed, v.stored, v.others)
		}
	}
}

func TestRoomStaysWhileTheDiskCannotBeMeasured(t *testing.T) {
	v := newVolume()
	v.broken = errors.New("no answer")
	if room := v.folders[0].Room(); room != math.MaxInt64 {
		t.Errorf("before the first measurement the room is %d", room)
	}
	v.broken = nil
	v.fill(0, usable)
	v.broken = errors.New("no answer")
	if room := v.folders[0].Room(); room != usable/2 {
		t.Errorf("after it the room is %d", room)
	}
}
