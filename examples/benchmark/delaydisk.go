package main

import (
	"encoding/binary"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A member's disk is a loop device on one file of FUSE, which is in memory. Each kind of sync, also a write with O_DSYNC, ends
// with a flush of the device. That arrives here as an fsync, and gets its reply late.
const (
	diskSize     = 8 << 30
	largestWrite = 128 << 10
)

// These requests and sizes are those of linux/fuse.h.
const (
	fuseForget      = 2
	fuseGetattr     = 3
	fuseOpen        = 14
	fuseRead        = 15
	fuseWrite       = 16
	fuseStatfs      = 17
	fuseRelease     = 18
	fuseFsync       = 20
	fuseInit        = 26
	fuseInterrupt   = 36
	fuseBatchForget = 42

	fuseInHeader, fuseOutHeader, fuseWriteIn = 40, 16, 40
)

var native = binary.NativeEndian

// memoryDisk is the content of a disk.
type memoryDisk []byte

// serveDisk answers the requests of a FUSE connection until that fails.
func serveDisk(connection int, sync time.Duration) error {
	content, err := unix.Mmap(-1, 0, diskSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE)
	if err != nil {
		return fmt.Errorf("memory for a disk: %w", err)
	}
	request, room := make([]byte, 2*largestWrite), make([]byte, 2*largestWrite)
	for {
		size, err := transfer(unix.SYS_READ, connection, request)
		if err != nil {
			return fmt.Errorf("take a request of a disk: %w", err)
		}
		if native.Uint32(request[4:]) == fuseFsync {
			left := unix.NsecToTimespec(int64(sync))
			for errno := unix.EINTR; errno == unix.EINTR; {
				_, _, errno = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&left)), uintptr(unsafe.Pointer(&left)), 0)
			}
		}
		if reply := memoryDisk(content).answer(request[:size], room); reply != nil {
			_, _ = transfer(unix.SYS_WRITE, connection, reply) // fails if the caller was killed meanwhile
		}
	}
}

// answer carries out a request, and builds its reply in room. It returns nil for a request that gets none.
func (d memoryDisk) answer(request, room []byte) []byte {
	in, out := request[fuseInHeader:], room[fuseOutHeader:]
	clear(out[:128])
	size, failure := 0, unix.Errno(0)
	switch native.Uint32(request[4:]) {
	case fuseInit:
		const bigWrites = 1 << 5
		native.PutUint32(out, 7) // the version, 7.31
		native.PutUint32(out[4:], 31)
		native.PutUint32(out[12:], bigWrites)
		native.PutUint32(out[20:], largestWrite)
		size = 64
	case fuseGetattr:
		native.PutUint64(out, 1<<20) // the seconds for which the answer holds
		native.PutUint64(out[16:], 1)
		native.PutUint64(out[24:], uint64(len(d)))
		native.PutUint32(out[76:], unix.S_IFREG|0o600)
		native.PutUint32(out[80:], 1) // links
		size = 104
	case fuseOpen:
		const directIO = 1
		native.PutUint32(out[8:], directIO)
		size = 16
	case fuseRead:
		size = copy(out, d.span(in))
	case fuseWrite:
		native.PutUint32(out, uint32(copy(d.span(in), in[fuseWriteIn:])))
		size = 8
	case fuseStatfs:
		size = 80
	case fuseFsync, fuseRelease:
	case fuseForget, fuseBatchForget, fuseInterrupt:
		return nil
	default:
		failure = unix.ENOSYS
	}
	native.PutUint32(room, uint32(fuseOutHeader+size))
	native.PutUint32(room[4:], uint32(-int32(failure)))
	copy(room[8:16], request[8:16]) // the request's number
	return room[:fuseOutHeader+size]
}

// span returns the part of the disk that a read or a write names.
func (d memoryDisk) span(in []byte) []byte {
	rest := d[min(native.Uint64(in[8:]), uint64(len(d))):]
	return rest[:min(int(native.Uint32(in[16:])), len(rest))]
}
