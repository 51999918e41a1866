package disk

import (
	"fmt"
	"os"
	"path/filepath"
)

// unfinishedName is a file that exists while a restore writes the folder. Without it, a server could take the folder of a
// restore that was killed for that of a new cluster, and serve an empty tree.
const unfinishedName = "restore.unfinished"

// whileUnfinished calls write, and keeps servers out of the folder until that has succeeded.
func whileUnfinished(dir string, write func() error) error {
	name := filepath.Join(dir, unfinishedName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := WriteFile(name, "A restore has begun to write this folder.\n"); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	if err := os.Remove(name); err != nil {
		return err
	}
	return SyncDir(dir)
}

// refuseUnfinished returns an error if a restore or a rescue has begun to write a folder, and has not ended.
func refuseUnfinished(dir string) error {
	if readReplacement(dir).phase != "" {
		return fmt.Errorf("the rescue of %s has not finished: delete nothing, and run 'grove backup rescue' again", dir)
	}
	if _, err := os.Lstat(filepath.Join(dir, unfinishedName)); err == nil {
		return fmt.Errorf("the restore into %s has not finished: move the contents of the folder away, and restore the backup again", dir)
	}
	return nil
}
