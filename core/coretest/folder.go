package coretest

import (
	"cmp"
	"os"
	"testing"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// folderVariable names another place for the folders. A test sets it for a process that it kills, and removes the place.
const folderVariable = "GROVE_SIMULATION_FOLDER"

// folder is a new one for what nodes keep, removed with the test: in memory when there is room, for a sync means nothing
// here and takes most of the time, and else where tests have theirs.
func folder(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(cmp.Or(os.Getenv(folderVariable), disktest.MemoryFolder()), "grove-coretest-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
