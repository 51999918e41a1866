package disktest

import (
	"flag"
	"os"
)

// UseMemory makes t.TempDir return folders in memory, if [MemoryFolder] has one. TestMain calls it for tests on virtual
// time: a sync means nothing to them, but costs real time. Benchmarks keep the disk, and so does a user who sets GOTMPDIR.
func UseMemory() {
	flag.Parse()
	measures := flag.Lookup("test.bench").Value.String() != ""
	if !measures && os.Getenv("GOTMPDIR") == "" {
		_ = os.Setenv("GOTMPDIR", MemoryFolder()) // fails only for an invalid name
	}
}

// MemoryFolder returns a folder whose files are in memory. It returns "" if the system has none with 4 GiB free.
func MemoryFolder() string {
	const folder = "/dev/shm"
	if freeBytes(folder) < 4<<30 {
		return ""
	}
	return folder
}
