//go:build unix

package filesync

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// copyPermissions gives f a mode, and the owner, group, ACL and security label of the old entry at name. It does without the
// owner or group only if that leaves the readers the same.
func copyPermissions(f *os.File, name string, old fs.FileInfo, mode fs.FileMode) error {
	want := old.Sys().(*syscall.Stat_t)
	groupErr := f.Chown(-1, int(want.Gid)) // before the mode, whose setgid bit depends on the group
	hasACL, err := copyAccessAttributes(f, name)
	if err != nil {
		return err
	}
	if err := setMode(f, mode); err != nil {
		return err
	}
	ownerErr := f.Chown(int(want.Uid), -1) // last, because only the owner may set the rest
	info, err := f.Stat()
	if err != nil {
		return err
	}
	got := info.Sys().(*syscall.Stat_t)
	// Root reads every file, and this process is in the group if it could set the group.
	anyOwner := mode&0o444 == 0o444 || want.Uid == 0 && got.Gid == want.Gid && mode&0o440 == 0o440
	switch {
	case got.Uid != want.Uid && (hasACL || !anyOwner):
		return fmt.Errorf("cannot keep its owner %d (%s), which would change who can read it; run as root or as that user, "+
			"or change the owner", want.Uid, cause(ownerErr))
	case got.Gid != want.Gid && (hasACL || mode>>3&7 != mode&7):
		return fmt.Errorf("cannot keep its group %d (%s), which would change who can read it; run as a member of that group, "+
			"or change the group", want.Gid, cause(groupErr))
	}
	return nil
}

// cause returns why a change has failed, without the name of the temporary file.
func cause(err error) string {
	if e, ok := err.(*fs.PathError); ok {
		return e.Err.Error()
	}
	return "the file system ignores it"
}
