package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// dropCached makes the next reads of a file come from the disk, where the kernel allows that. The page cache would hide
// damage.
func dropCached(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) }
