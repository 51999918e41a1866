package disk

import (
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/grove-coordination/grove/sdk/onethread"
)

// While the server uses one thread, a write that blocks would stop all goroutines until Go's runtime has noticed it and
// woken a second thread. So a direct write then uses Linux's asynchronous I/O, and its goroutine waits as for a socket. The
// file is opened with O_DSYNC, so the kernel reports the write as complete only when it is durable.
//
// A server without peers has nothing to do meanwhile. Its writes block, which takes the kernel a little less time.

// asyncFile is a blockFile whose WriteAt does not block the only thread. Where the kernel refuses that, it blocks.
type asyncFile struct {
	*os.File
	hasPeers   func() bool                                // see Config
	writeAsync func(*os.File, []byte, int64) (int, error) // see writeQueue.write
}

// WriteAt implements io.WriterAt.
func (f asyncFile) WriteAt(p []byte, off int64) (int, error) {
	var n int
	if onethread.InUse() && f.hasPeers != nil && f.hasPeers() {
		var err error
		if n, err = f.writeAsync(f.File, p, off); err != nil {
			return 0, &os.PathError{Op: "write", Path: f.Name(), Err: err}
		}
	}
	rest, err := f.File.WriteAt(p[n:], off+int64(n))
	return n + rest, err
}

// sharedQueue is made at its first use and ends with the process, because the kernel takes many milliseconds to remove one.
// If it cannot be made, direct writes block until the next start.
var sharedQueue = sync.OnceValue(newWriteQueue)

func writeShared(file *os.File, p []byte, off int64) (int, error) {
	return sharedQueue().write(file, p, off)
}

// writeQueue is a context for asynchronous I/O that has one write at a time.
type writeQueue struct {
	context uintptr
	eventfd uint32          // the kernel signals it when a write is complete
	signals syscall.RawConn // the same descriptor, in Go's network poller

	mu      sync.Mutex // held from the submission of a write until its completion is read; guards all below
	request *ioRequest
	event   ioEvent
	noWait  unix.Timespec
}

// ioRequest is struct iocb of linux/aio_abi.h.
type ioRequest struct {
	_              [2]uint64
	opcode, _      uint16
	fd             uint32
	buffer, length uint64
	offset         int64
	_              uint64
	flags, eventfd uint32
}

// ioEvent is struct io_event.
type ioEvent struct {
	_      [2]uint64
	result int64 // the number of bytes, or a negative errno
	_      int64
}

const (
	opcodeWrite = 1 // IOCB_CMD_PWRITE
	flagEventfd = 1 // IOCB_FLAG_RESFD
)

// newWriteQueue returns nil if the kernel has no asynchronous I/O, or has reached a limit such as fs.aio-max-nr.
func newWriteQueue() *writeQueue {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil
	}
	q, file := &writeQueue{eventfd: uint32(fd), request: new(ioRequest)}, os.NewFile(uintptr(fd), "eventfd")
	if q.signals, err = file.SyscallConn(); err == nil && file.SetDeadline(time.Time{}) == nil { // fails outside the poller
		if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&q.context)), 0); errno == 0 {
			return q
		}
	}
	_ = file.Close() // nothing was written
	return nil
}

// write returns when the kernel has completed the write. The caller has to write the bytes that are left: all of them if q
// is nil, is in use, or has refused the request. After an error it must not try again, see failure.
func (q *writeQueue) write(file *os.File, p []byte, off int64) (int, error) {
	if q == nil || !q.mu.TryLock() {
		return 0, nil
	}
	var pinned runtime.Pinner
	defer pinned.Unpin()
	pinned.Pin(&p[0])
	*q.request = ioRequest{
		opcode: opcodeWrite, fd: uint32(file.Fd()), buffer: uint64(uintptr(unsafe.Pointer(&p[0]))), length: uint64(len(p)),
		offset: off, flags: flagEventfd, eventfd: q.eventfd,
	}
	// The scheduler has to know of this call: it can wait for the file system's journal, and so for a stalled disk.
	if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, q.context, 1, uintptr(unsafe.Pointer(&q.request))); errno != 0 {
		q.mu.Unlock()
		return 0, nil
	}
	if err := q.await(); err != nil {
		return 0, err // mu stays locked, or a later write could take this completion for its own
	}
	defer q.mu.Unlock()
	if q.event.result < 0 {
		return 0, syscall.Errno(-q.event.result)
	}
	return int(q.event.result), nil
}

// await waits for the completion of the write and puts it into event. The poller reports every signal of the eventfd, so its
// counter need not be read.
func (q *writeQueue) await() error {
	var errno syscall.Errno
	err := q.signals.Read(func(uintptr) (done bool) {
		var n uintptr
		for errno = unix.EINTR; errno == unix.EINTR; {
			n, _, errno = unix.RawSyscall6(unix.SYS_IO_GETEVENTS, q.context, 1, 1,
				uintptr(unsafe.Pointer(&q.event)), uintptr(unsafe.Pointer(&q.noWait)), 0)
		}
		return errno != 0 || n == 1
	})
	if errno != 0 {
		return os.NewSyscallError("io_getevents", errno)
	}
	return err
}
