package filesync

import (
	"io/fs"
	"os"
	"os/exec"
)

// syncDirectory does nothing, because Windows cannot sync a directory.
func syncDirectory(*os.Root, string) error { return nil }

// copyPermissions does nothing, because a file inherits the ACL of its directory.
func copyPermissions(*os.File, string, fs.FileInfo, fs.FileMode) error { return nil }

// isMountPoint returns false, because Windows mounts no files.
func isMountPoint(string) bool { return false }

// useProcessGroup does nothing: the end of the context kills only the command itself.
func useProcessGroup(*exec.Cmd) (kill func()) { return func() {} }
