package replica

import "testing"

func TestNoSnapshotIsDueWhileTheLogIsReplayed(t *testing.T) {
	s := newLogSize(100)
	s.replayed = 20
	for index := range s.replayed {
		s.add(index, 30)
	}
	if len(s.due) != 0 {
		t.Fatal("a snapshot is due before the last entry")
	}
	if s.add(s.replayed, 30); len(s.due) != 1 || s.fitting() != 4 {
		t.Error("after the last entry, want a snapshot that keeps four entries behind it")
	}
}
