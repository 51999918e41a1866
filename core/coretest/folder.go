package coretest

import (
	"os"
	"syscall"
	"testing"
)

// memory is where Linux keeps files in memory.
const memory = "/dev/shm"

// folderVariable names another place for the folders. A test sets it for a process that it kills, and removes the place.
const folderVariable = "GROVE_SIMULATION_FOLDER"

// folder is a new one for what nodes keep, removed with the test: in memory when there is room, for a sync means nothing
// here and takes most of the time, and else where tests have theirs.
func folder(t testing.TB) string {
	t.Helper()
	if parent := os.Getenv(folderVariable); parent != "" {
		return folderIn(t, parent)
	}
	var room syscall.Statfs_t
	if err := syscall.Statfs(memory, &room); err != nil || uint64(room.Bsize)*uint64(room.Bavail) < 4<<30 {
		return t.TempDir()
	}
	return folderIn(t, memory)
}

func folderIn(t testing.TB, parent string) string {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "grove-coretest-")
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
