package disk

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A node was killed while it wrote a snapshot. The next start deletes the unfinished files and keeps the finished snapshot.
func TestUnfinishedSnapshotIsDeleted(t *testing.T) {
	cfg := stoppedNode(t)
	unfinished := filepath.Join(cfg.Dir, snapshotDir, "1-30-1.tmp")
	if err := errors.Join(os.Mkdir(unfinished, 0o700), os.WriteFile(filepath.Join(unfinished, "state.bin"), []byte("half"), 0o600)); err != nil {
		t.Fatal(err)
	}
	s := mustOpen(t, cfg)
	if _, err := os.Stat(unfinished); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v, want that it does not exist", unfinished, err)
	}
	if list, err := s.Snapshots().List(); err != nil || len(list) != 1 || list[0].Index != 20 {
		t.Errorf("snapshots %v, %v, want that of entry 20", list, err)
	}
}

// Raft opens a snapshot and hands a reader to the state machine, which learns the index of the member list from it.
func TestSnapshotReaderKnowsTheIndexOfTheMembers(t *testing.T) {
	s := mustOpen(t, Config{Dir: t.TempDir()})
	mustStore(t, s, 1, 5)
	mustSnapshot(t, s, 5, "state 5") // with the member list of entry 1
	list, err := s.Snapshots().List()
	if err != nil || len(list) != 1 {
		t.Fatalf("snapshots %v, %v, want one", list, err)
	}
	_, r, err := s.Snapshots().Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for name, reader := range map[string]io.ReadCloser{"plain": r, "counted by raft": wrapped{r}} {
		if got := MembersIndex(reader); got != 1 {
			t.Errorf("%s: member list of entry %d, want 1", name, got)
		}
	}
	if got := MembersIndex(io.NopCloser(strings.NewReader("state"))); got != 0 {
		t.Errorf("another reader: member list of entry %d, want 0", got)
	}
}

// wrapped is a reader in the form in which raft passes it to FSM.Restore.
type wrapped struct{ io.ReadCloser }

func (w wrapped) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }
