package filesync

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

const accessACL, defaultACL = "system.posix_acl_access", "system.posix_acl_default"

// aclFor returns an ACL that lets the owner write and another user read, and gives the group nothing.
func aclFor(user uint32) []byte {
	const none = 1<<32 - 1
	acl, _ := binary.Append([]byte{2, 0, 0, 0}, binary.LittleEndian, []struct {
		Tag, Rights uint16
		ID          uint32
	}{{0x01, 7, none}, {0x02, 5, user}, {0x04, 0, none}, {0x10, 5, none}, {0x20, 0, none}})
	return acl
}

func (h *host) wantACL(name, attribute string, want []byte) {
	h.t.Helper()
	got, err := readAttribute(func(b []byte) (int, error) { return unix.Getxattr(h.dir+"/"+name, attribute, b) })
	if h.must(err); !bytes.Equal(got, want) {
		h.t.Errorf("%s has the ACL %x, want %x", name, got, want)
	}
}

func TestReplacementKeepsTheACLAndInheritsNone(t *testing.T) {
	h := newHost(t)
	h.addCheck()
	h.must(os.Mkdir(h.dir, 0o755))
	h.put("plain", "0")
	h.put("shared", "0")
	h.must(unix.Setxattr(h.dir+"/shared", accessACL, aclFor(1001), 0))
	h.must(unix.Setxattr(h.dir, defaultACL, aclFor(1002), 0))
	h.once("plain=1 shared=1 d/a=1", "")
	h.must(unix.Setxattr(h.dir+"/d", defaultACL, aclFor(1003), 0))
	h.once("plain=typo", "undone")
	h.want("d d/a=1 plain=1 shared=1", 1)
	h.wantACL("plain", accessACL, nil)
	h.wantACL("shared", accessACL, aclFor(1001))
	h.wantACL("d", defaultACL, aclFor(1003))
}
