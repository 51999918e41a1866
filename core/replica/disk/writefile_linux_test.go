package disk

import (
	"errors"
	"testing"
)

// Like some SMB and FUSE mounts, /proc answers the sync of a folder with EINVAL.
func TestSyncDirNamesAFileSystemThatCannotSync(t *testing.T) {
	if err := SyncDir("/proc"); !errors.Is(err, ErrCannotSync) {
		t.Errorf("SyncDir returns %v", err)
	}
}
