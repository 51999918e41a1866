//go:build slow && linux

package filesync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// ownThread binds a test to a thread that ends with the test, so that the test can change the thread's user and mounts.
func ownThread(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	runtime.LockOSThread()
}

func TestReplacementKeepsTheReadersOrRefuses(t *testing.T) {
	ownThread(t)
	const me, other = 1001, 1002
	for _, c := range []struct {
		watcher, owner, group int
		mode                  fs.FileMode
		refusal               string
	}{
		{0, other, other, 0o640, ""},
		{me, me, me, 0o600, ""},
		{me, other, other, 0o644, ""}, // everyone can read it
		{me, 0, me, 0o640, ""},        // root needs no permission
		{me, other, me, 0o640, "cannot keep its owner 1002"},
		{me, 0, 0, 0o600, "cannot keep its owner 0"},
		{me, me, other, 0o640, "cannot keep its group 1002"},
	} {
		h := newHost(t)
		h.addCheck()
		file := h.dir + "/a"
		h.must(errors.Join(os.Mkdir(h.dir, 0o755), os.Chown(h.dir, me, me), os.Chmod(filepath.Join(h.dir, "../.."), 0o755)))
		h.put("a", "old")
		h.must(errors.Join(os.Chown(file, c.owner, c.group), os.Chmod(file, c.mode)))
		func() {
			h.must(errors.Join(unix.Setfsgid(c.watcher), unix.Setfsuid(c.watcher)))
			defer func() { h.must(errors.Join(unix.Setfsuid(0), unix.Setfsgid(0))) }()
			if c.refusal == "" {
				h.once("a=typo", "undone")
				h.want("a=old", 0)
			}
			h.once("a=2", c.refusal)
		}()
		h.wantMode("a", c.mode)
		info, err := os.Stat(file)
		h.must(err)
		if s := info.Sys().(*syscall.Stat_t); c.watcher == 0 && (s.Uid != other || s.Gid != other) {
			t.Errorf("the file belongs to %d:%d", s.Uid, s.Gid)
		}
	}
}

func TestMountPointStopsTheWholeChange(t *testing.T) {
	ownThread(t)
	h := newHost(t)
	h.once("a=1 m=1", "")
	h.must(unix.Unshare(unix.CLONE_NEWNS))
	h.must(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	h.must(unix.Mount(h.dir+"/m", h.dir+"/m", "", unix.MS_BIND, ""))
	defer func() { h.must(unix.Unmount(h.dir+"/m", 0)) }()
	h.once("a=2 m=2", "m is a mount point")
	h.once("a=2", "m is a mount point")
	h.want("a=1 m=1", 1)
	h.once("a=2 m=1", "")
}
