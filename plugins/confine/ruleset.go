//go:build linux && (amd64 || arm64)

package confine

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

// Sets of Landlock's rights. They leave out the listing of directories, which therefore stays allowed everywhere.
const (
	readRights = ll.AccessFSExecute | ll.AccessFSReadFile
	fileRights = readRights | ll.AccessFSWriteFile | ll.AccessFSTruncate | ll.AccessFSResolveUnix
	allRights  = fileRights | ll.AccessFSRemoveDir | ll.AccessFSRemoveFile | ll.AccessFSMakeDir | ll.AccessFSMakeReg |
		ll.AccessFSMakeSock | ll.AccessFSMakeFifo | ll.AccessFSMakeSym | ll.AccessFSRefer
	deviceRights = ll.AccessFSMakeChar | ll.AccessFSMakeBlock // no process gets these
)

// ruleset is a Landlock ruleset under construction. Landlock can only allow, so the ruleset allows each entry of the
// directories on the way to a path of Limits.
type ruleset struct {
	file    *os.File
	handled uint64 // the rights that the kernel knows
	layout  *layout
	granted map[fileID]bool // the files and directories that the process can read

	tempName string // of the temporary directories of all processes, without their numbers
}

// newRuleset returns a ruleset that allows no file yet, and all ports but the closed ones.
func newRuleset(abi int, closed []int) (*ruleset, error) {
	config := landlock.Config{HandledAccessFS: allRights | deviceRights}
	if abi < abiSockets {
		config.HandledAccessFS &^= ll.AccessFSResolveUnix
	}
	if abi < abiTruncate {
		config.HandledAccessFS &^= ll.AccessFSTruncate
	}
	if abi >= abiPorts && len(closed) > 0 {
		config.HandledAccessNet = ll.AccessNetConnectTCP
	}
	if abi >= abiSignals {
		config.Scoped = ll.ScopeSignal | ll.ScopeAbstractUnixSocket
	}
	fd, _, err := config.NewRulesetFD()
	if err != nil {
		return nil, err
	}
	r := &ruleset{file: os.NewFile(uintptr(fd), "ruleset"), handled: uint64(config.HandledAccessFS), granted: map[fileID]bool{}}
	for port := 1; port <= math.MaxUint16 && config.HandledAccessNet != 0; port++ {
		if slices.Contains(closed, port) {
			continue
		}
		err := ll.LandlockAddNetPortRule(fd, &ll.NetPortAttr{AllowedAccess: ll.AccessNetConnectTCP, Port: uint64(port)}, 0)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("allow port %d: %w", port, err), r.file.Close())
		}
	}
	return r, nil
}

// node is an open file. The ruleset examines and allows a file through one descriptor, so nobody can swap the file between.
type node struct {
	fd   int
	id   fileID
	kind uint16 // such as unix.S_IFDIR
}

func openNode(dir int, name string, flags int) (node, error) {
	fd, err := unix.Openat(dir, name, unix.O_PATH|unix.O_CLOEXEC|flags, 0)
	if err != nil {
		return node{}, err
	}
	var stat unix.Statx_t // unlike fstat, statx need not wait for the server of a network file system
	err = unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE|unix.STATX_INO, &stat)
	if err != nil {
		return node{}, errors.Join(err, unix.Close(fd))
	}
	return node{fd, fileID{unix.Mkdev(stat.Dev_major, stat.Dev_minor), stat.Ino}, stat.Mode & unix.S_IFMT}, nil
}

// allowAround gives a file as many of the rights as its marks permit, and the remaining rights to a directory's entries.
func (r *ruleset) allowAround(dir int, name string, rights uint64) error {
	n, err := openNode(dir, name, unix.O_NOFOLLOW)
	if errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM) {
		return err
	}
	if err != nil { // the file has gone, or this user cannot reach it
		return nil
	}
	defer unix.Close(n.fd)
	marks := r.layout.marks[n.id]
	if marks&private != 0 || n.kind == unix.S_IFLNK || n.kind == unix.S_IFBLK { // a disk holds all files
		return nil
	}
	if marks&readOnly != 0 {
		rights &= readRights
	}
	if marks&(abovePrivate|aboveReadOnly) == 0 {
		return r.allow(n, rights)
	}
	if marks&abovePrivate == 0 {
		if err := r.allow(n, readRights); err != nil {
			return err
		}
	}
	names := append(listNames(descriptorPath(n.fd)), r.layout.names[n.id]...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if withoutNumber(name) == r.tempName {
			continue
		}
		if err := r.allowAround(n.fd, name, rights); err != nil {
			return err
		}
	}
	return nil
}

// allowPath gives rights to a file of a kind, also inside a private directory. It ignores a file that is private itself.
func (r *ruleset) allowPath(path string, kind uint16, rights uint64) error {
	n, err := openNode(unix.AT_FDCWD, path, 0)
	if err != nil { // the start fails, and names the cause
		return nil
	}
	defer unix.Close(n.fd)
	if n.kind != kind || r.layout.marks[n.id]&(private|abovePrivate) != 0 {
		return nil
	}
	return r.allow(n, rights)
}

func (r *ruleset) allow(n node, rights uint64) error {
	if n.kind != unix.S_IFDIR {
		rights &= fileRights
	}
	rule := ll.PathBeneathAttr{ParentFd: n.fd, AllowedAccess: rights & r.handled}
	err := ll.LandlockAddPathBeneathRule(int(r.file.Fd()), &rule, 0)
	if errors.Is(err, unix.EBADFD) { // Landlock does not restrict this kind of file, such as a namespace
		return nil
	}
	r.granted[n.id] = true
	return os.NewSyscallError("landlock_add_rule", err)
}

func descriptorPath(fd int) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }

func withoutNumber(name string) string { return strings.TrimRight(name, "0123456789") }
