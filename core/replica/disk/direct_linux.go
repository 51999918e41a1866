package disk

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// newDirectWriter returns the direct writer of an open log file. It is turned off except on ext4 and XFS: the log is read
// through the page cache, and these two drop the cached pages after a direct write.
func newDirectWriter(file io.ReaderAt, name string) directWriter {
	opened, ok := file.(interface{ Stat() (os.FileInfo, error) })
	if !ok {
		return directWriter{}
	}
	var system unix.Statfs_t
	info, err := opened.Stat()
	if err != nil || unix.Statfs(name, &system) != nil {
		return directWriter{}
	}
	if system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		return directWriter{}
	}
	return directWriter{content: file, size: info.Size(), open: func() (blockFile, error) { return openDirect(name, info) }}
}

// openDirect opens a file a second time. It fails if the name now belongs to another file.
func openDirect(name string, want os.FileInfo) (blockFile, error) {
	flags := os.O_WRONLY | unix.O_DIRECT | unix.O_DSYNC
	if planted.Is("direct-write-without-sync") {
		flags &^= unix.O_DSYNC
	}
	file, err := os.OpenFile(name, flags, 0)
	if err != nil {
		return nil, err
	}
	if got, err := file.Stat(); err != nil || !os.SameFile(got, want) {
		_ = file.Close() // nothing was written
		return nil, os.ErrNotExist
	}
	return file, nil
}
