package newfile

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// A file gets its name also in a folder that cannot be synced. When a sync fails, no file stays that would stop a second
// try.
func TestRenameSucceedsOrLeavesNothing(t *testing.T) {
	t.Cleanup(func() { syncDir = disk.SyncDir })
	for syncErr, files := range map[error]int{nil: 1, fmt.Errorf("sync: %w", disk.ErrCannotSync): 1, syscall.EIO: 0} {
		syncDir = func(string) error { return syncErr }
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "part"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := Rename(filepath.Join(dir, "part"), filepath.Join(dir, "whole"))
		if found, _ := os.ReadDir(dir); len(found) != files || (err == nil) != (files == 1) {
			t.Errorf("the sync returns %v: Rename returns %v and leaves %v", syncErr, err, found)
		}
	}
}
