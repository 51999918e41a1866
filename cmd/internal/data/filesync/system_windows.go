package filesync

import (
	"io/fs"
	"os"
	"os/exec"
)

// syncDirectory does nothing, because Windows cannot sync a directory.
func syncDirectory(*os.Root, string) error { return nil }

// copyPermissions does nothing, because a file inherits the ACL of its directory.
func copyPermissions(*os.File, fs.FileInfo) error { return nil }

// useProcessGroup does nothing: the end of the context kills only the command itself.
func useProcessGroup(*exec.Cmd) (kill func()) { return func() {} }
