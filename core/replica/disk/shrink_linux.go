package disk

import (
	"os"
	"syscall"
)

// shrinkStep is how many bytes of a deleted file are freed at a time.
const shrinkStep = 2 << 20

// holdLarge opens a large file that may be about to be deleted, so that deleting it frees nothing yet. The caller passes
// the result, which may be nil, to release.
func holdLarge(name string) *os.File {
	if info, err := os.Stat(name); err != nil || info.Size() <= shrinkStep {
		return nil
	}
	file, _ := os.OpenFile(name, os.O_WRONLY, 0) // after an error, deleting frees the file at once
	return file
}

// release closes a file of holdLarge. If the file has no name left and is open nowhere else, release frees it in steps,
// and returns their number: a sync of the log waits while the file system frees blocks. After an error, closing frees the
// rest. The caller has made the deletion durable.
func release(file *os.File) (steps int) {
	if file == nil {
		return 0
	}
	defer file.Close()
	var stat syscall.Stat_t
	if syscall.Fstat(int(file.Fd()), &stat) != nil || stat.Nlink > 0 {
		return 0
	}
	// Linux grants a write lease only on a file that no other descriptor has open.
	for _, lease := range []uintptr{syscall.F_WRLCK, syscall.F_UNLCK} {
		if _, _, errno := syscall.Syscall(syscall.SYS_FCNTL, file.Fd(), syscall.F_SETLEASE, lease); errno != 0 {
			return 0
		}
	}
	for size := stat.Size - shrinkStep; size > 0 && file.Truncate(size) == nil && file.Sync() == nil; size -= shrinkStep {
		steps++
	}
	return steps
}
