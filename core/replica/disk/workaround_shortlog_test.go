package disk

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// A node was killed after it had installed a snapshot of the leader up to entry 9, and before it deleted its log, which ends
// with entry 5. When it starts, it drops the log and accepts entry 10, which follows the snapshot.
func TestLogThatEndsBeforeTheSnapshotIsDropped(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 5)
	mustSnapshot(t, s, 9, "state 9")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, cfg)
	checkEmpty(t, s)
	mustStore(t, s, 10, 10)
	checkEntries(t, s, 10, 10)
}

// That snapshot is damaged. The node has neither it nor the entries that it covers, and must not start with less.
func TestLogThatEndsBeforeADamagedSnapshotIsRefused(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 5)
	mustSnapshot(t, s, 9, "state 9")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(cfg.Dir, snapshotDir, "*", "state.bin"))
	if err != nil || len(files) != 1 {
		t.Fatalf("snapshots %q, %v, want one", files, err)
	}
	invertByte(t, files[0], 12)
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), RecoveryAdvice) {
		t.Errorf("error %v, want ErrDamaged with advice", err)
	}
}

// The node was killed at the same point, and its log is longer than the snapshot, but has entries of another term. It drops
// the log too.
func TestLogThatDiffersFromTheSnapshotIsDroppedAtTheStart(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	s := mustOpen(t, cfg)
	list := entries(1, 8)
	for _, e := range list[3:] {
		e.Term = 2
	}
	if err := s.StoreLogs(list); err != nil {
		t.Fatal(err)
	}
	mustSnapshot(t, s, 5, "state 5")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, cfg)
	checkEmpty(t, s)
	mustStore(t, s, 6, 6)
	checkEntries(t, s, 6, 6)
}
