//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package plugin

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/gofrs/flock"
)

// markFolder puts a locked file into a folder. The file gets its name when it is locked, so that no other process finds it
// unlocked. The lock ends with this process.
func markFolder(path string) (io.Closer, error) {
	early := filepath.Join(path, "."+markName)
	mark := flock.New(early, flock.SetFlag(os.O_CREATE|os.O_EXCL|os.O_RDWR), flock.SetPermissions(0o600))
	locked, err := mark.TryLock()
	if err == nil && !locked {
		err = errors.New("a new file is locked by another process")
	}
	if err == nil {
		err = os.Rename(early, filepath.Join(path, markName))
	}
	if err != nil {
		return nil, errors.Join(err, mark.Close())
	}
	return mark, nil
}

// abandoned reports whether a folder belongs to this user, was marked, and the process that marked it has ended.
func abandoned(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() {
		return false
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() {
		return false
	}
	mark := flock.New(filepath.Join(path, markName), flock.SetFlag(os.O_RDWR|syscall.O_NOFOLLOW|syscall.O_NONBLOCK))
	defer mark.Close()
	locked, err := mark.TryLock()
	return err == nil && locked
}

// notedGroup returns what noteGroup has written into a folder, or "". The plugin may have replaced the file with a pipe, or
// with a link to the file of another plugin.
func notedGroup(path string) string {
	const maxMark = 256 // bytes
	file, err := os.OpenFile(filepath.Join(path, groupName), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil { // missing if no process has started
		return ""
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	mark, _ := io.ReadAll(io.LimitReader(file, maxMark)) // a damaged mark matches no process
	return string(mark)
}
