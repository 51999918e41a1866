//go:build unix

package offline

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// GiveToOwner gives all files in a directory the owner and group of that directory, so that the server's user can use what
// root has written. It does nothing for other users.
func GiveToOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the owner's symbolic links must not lead out of the directory
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if IsLostAndFound(entry) {
			return fs.SkipDir
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
	if err != nil {
		return fmt.Errorf("give the files in %s to the owner of that directory: %w", dir, err)
	}
	return nil
}
