package disk

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dropCached makes the next reads of a file come from the disk, where the kernel allows that. The page cache would hide
// damage.
func dropCached(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) }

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

// mostReserved is how many descriptors are kept for the log: each of its files needs one.
const mostReserved = 64

// reserve is the number of descriptors between the soft limit of the process, which holds for everything else, and the hard
// limit.
var reserve struct {
	mu    sync.Mutex // guards count, and is held while the soft limit is raised
	count uint64
}

// ReserveDescriptors keeps some of the file descriptors of this process for the log, so that connections cannot use up all
// of them. It lowers the soft limit of the process.
func ReserveDescriptors() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	return reserveDescriptors(min(mostReserved, limit.Max/8))
}

func reserveDescriptors(count uint64) error {
	reserve.mu.Lock()
	defer reserve.mu.Unlock()
	if err := leaveFree(count); err != nil {
		return err
	}
	reserve.count = count
	return nil
}

// leaveFree sets the soft limit to the hard one less a number. It does not use syscall.Setrlimit, after which programs that
// this process starts would no longer get the soft limit with which it was started itself.
func leaveFree(count uint64) error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	limit.Cur = limit.Max - min(count, limit.Max)
	if _, _, errno := unix.RawSyscall6(unix.SYS_PRLIMIT64, 0, unix.RLIMIT_NOFILE, uintptr(unsafe.Pointer(&limit)), 0, 0, 0); errno != 0 {
		return fmt.Errorf("limit of open files: %w", errno)
	}
	return nil
}

// withReserve calls open, and once more with the reserved descriptors if there are no others.
func withReserve(open func() error) error {
	err := open()
	if !errors.Is(err, syscall.EMFILE) {
		return err
	}
	reserve.mu.Lock()
	defer reserve.mu.Unlock()
	if reserve.count == 0 || leaveFree(0) != nil {
		return err
	}
	defer leaveFree(reserve.count) // cannot fail: it has just succeeded, with a larger number
	return open()
}
