package filesync

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// accessAttributes are the extended attributes that decide who can read a file.
var accessAttributes = []string{
	"system.posix_acl_access", "system.posix_acl_default", "system.nfs4_acl", "security.selinux", "security.SMACK64",
}

// copyAccessAttributes gives f the ACL and the security label of the entry at name. It removes an ACL that f has inherited.
func copyAccessAttributes(f *os.File, name string) (hasACL bool, err error) {
	fd := int(f.Fd())
	for _, attribute := range accessAttributes {
		want, err := readAttribute(func(b []byte) (int, error) { return unix.Lgetxattr(name, attribute, b) })
		if err != nil {
			return false, fmt.Errorf("cannot read its attribute %s: %w", attribute, err)
		}
		got, err := readAttribute(func(b []byte) (int, error) { return unix.Fgetxattr(fd, attribute, b) })
		switch {
		case err != nil, bytes.Equal(got, want):
		case want == nil:
			err = unix.Fremovexattr(fd, attribute)
		default:
			err = unix.Fsetxattr(fd, attribute, want, 0)
		}
		if err != nil {
			return false, fmt.Errorf("cannot keep its attribute %s (%w), which would change who can read it", attribute, err)
		}
		hasACL = hasACL || want != nil && strings.HasPrefix(attribute, "system.")
	}
	return hasACL, nil
}

// readAttribute returns the value that get reads, or nil if the attribute does not exist.
func readAttribute(get func([]byte) (int, error)) ([]byte, error) {
	size, err := get(nil)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	} else if err != nil || size == 0 {
		return nil, err
	}
	value := make([]byte, size)
	if size, err = get(value); err != nil {
		return nil, err
	}
	return value[:size], nil
}

// isMountPoint reports whether something is mounted at name. Linux tells since version 5.8.
func isMountPoint(name string) bool {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, name, unix.AT_SYMLINK_NOFOLLOW, 0, &stat)
	return err == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
