//go:build unix

package usercache

import (
	"io/fs"
	"os"
	"syscall"
)

// isPrivate reports whether only this user can enter a folder.
func isPrivate(info fs.FileInfo) bool {
	return int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() && info.Mode().Perm()&0o077 == 0
}

// isProtected reports whether only this user and root can replace their entries in a folder.
func isProtected(info fs.FileInfo) bool {
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	return (owner == 0 || owner == os.Geteuid()) && (info.Mode().Perm()&0o022 == 0 || info.Mode()&fs.ModeSticky != 0)
}
