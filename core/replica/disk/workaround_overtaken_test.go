package disk

import (
	"testing"

	"github.com/hashicorp/raft"
)

// Raft captures its own snapshot, installs one of the leader, and only then creates the file for its own.
func TestSnapshotThatBeginsAfterANewerOneIsNotUsed(t *testing.T) {
	var order snapshotOrder
	for _, step := range []struct {
		index uint64
		used  bool
	}{{9, true}, {5, false}, {9, true}, {12, true}} {
		if err := order.track(new(raft.DiscardSnapshotSink), step.index).Close(); (err == nil) != step.used {
			t.Errorf("the snapshot up to entry %d has ended with %v", step.index, err)
		}
	}
}
