package fsm

import (
	"reflect"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Epochs begin above everything before, whatever clocks say, and at different zxids for a cluster that goes back to the same
// data twice.
func TestEpochAfter(t *testing.T) {
	epochAfter := leap.EpochByLargeSteps
	now := time.Now().UnixMilli()
	const year = int64(365 * 24 * time.Hour / time.Millisecond)
	for name, c := range map[string]struct{ zxid, now int64 }{
		"first":                        {0, now},
		"next":                         {epochAfter(0, now) + 500, now + 1000},
		"at once":                      {epochAfter(0, now) + 5, now},
		"clock of another leader":      {epochAfter(0, now+30_000), now},
		"clock was 20 years ahead":     {epochAfter(0, now+20*year) + 7, now},
		"clock begins with 1970":       {epochAfter(0, now), 5},
		"clock before 1970":            {9, -now},
		"clock at the end of its time": {9, 1<<63 - 1},
		"zxid of another server":       {1<<63 - 1<<40, now},
	} {
		if begin := min(epochAfter(c.zxid, c.now), leap.Epoch(c.zxid, 0, c.now), leap.Zxid(c.zxid, now, c.now)+1); begin <= c.zxid {
			t.Errorf("%s: an epoch after %#x begins after %#x", name, c.zxid, begin)
		}
	}
	ahead := epochAfter(0, now+20*year)
	if first, second := epochAfter(ahead, now), epochAfter(ahead, now+5000); second-first < 1000 {
		t.Errorf("two restores of one backup begin after %#x and %#x", first, second)
	}
	if epochAfter(0, now+100*year) > 1<<53 {
		t.Error("numbers in JSON cannot hold the zxids")
	}
}

// After a restore every reader of the feed gets a gap, also one that had read just what the backup has. An election causes
// none. Both hold for the data of each release that has epochs.
func TestFeedBeginsAnewAfterARestore(t *testing.T) {
	for level := uint64(feature.Epochs); level <= feature.Newest; level++ {
		m := New(feed.Default())
		enter := func(term uint64) {
			if err := m.Apply(&batch.Entry{Term: term, Time: int64(term)}, []txn.Txn{{Kind: txn.Continue}}); err != nil {
				t.Fatal(err)
			}
		}
		change := func() int64 {
			m.Zxid++
			m.Feed.Append(sdk.Transaction{Zxid: m.Zxid, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a"}}})
			return m.Zxid
		}
		read := func(after int64) (int, error) { return m.Feed.AfterRetained(after, make([]sdk.Transaction, 9)) }

		apply(t, m, 1, txn.Txn{Kind: txn.Raise, Level: level})
		m.Feed.Retain(0, 1<<20)
		change()
		enter(2)
		saved := change()
		if count, err := read(0); count != 2 || err != nil {
			t.Fatalf("level %d, after an election: %d transactions, %v", level, count, err)
		}
		enter(2 + RestoreTerms + 1)
		floor := change() - 1
		for _, after := range []int64{0, saved, saved + 1} {
			if _, err := read(after); !reflect.DeepEqual(err, &sdk.CompactedError{Floor: floor}) {
				t.Errorf("level %d, after zxid %d: %v, want the floor %#x", level, after, err, floor)
			}
		}
		if count, err := read(floor); count != 1 || err != nil {
			t.Errorf("level %d, after the floor: %d transactions, %v", level, count, err)
		}
		if _, replaced := m.Feed.Replaced(saved + 1); !replaced {
			t.Errorf("level %d: a client that has seen an undone change would keep its session", level)
		}
	}
}
