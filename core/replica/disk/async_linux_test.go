package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/grove-coordination/grove/sdk/onethread"
)

// useOneThread lasts until the end of the test, which must not be parallel.
func useOneThread(t *testing.T) {
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 0, 0, 0); errno == unix.ENOSYS || errno == unix.EPERM {
		t.Skip("the kernel refuses asynchronous I/O")
	}
	if sharedQueue() == nil {
		t.Fatal("the kernel has asynchronous I/O, but no queue was made; is fs.aio-max-nr reached?")
	}
	before := runtime.GOMAXPROCS(0)
	onethread.Use(true)
	t.Cleanup(func() {
		onethread.Use(false)
		runtime.GOMAXPROCS(before)
	})
}

func yes() bool { return true }

// openAsync opens an empty file for direct writes, and returns two aligned blocks that are filled with x.
func openAsync(t *testing.T, access int) (asyncFile, []byte) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(directFolder(t), "log"), access|os.O_CREATE|unix.O_DIRECT|unix.O_DSYNC, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return asyncFile{file, yes, writeShared}, aligned(bytes.Repeat([]byte("x"), 3*blockSize))[:2*blockSize]
}

// wantWritten writes blocks behind the first block of the file, and checks the file.
func wantWritten(t *testing.T, f asyncFile, blocks []byte) {
	t.Helper()
	n, err := f.WriteAt(blocks, blockSize)
	got, readErr := os.ReadFile(f.Name())
	if err = errors.Join(err, readErr); err != nil || n != len(blocks) || !bytes.Equal(got, append(make([]byte, blockSize), blocks...)) {
		t.Errorf("wrote %d of %d bytes, and the file has %d; error %v", n, len(blocks), len(got), err)
	}
}

func TestRequestAndEventHaveTheKernelsSizes(t *testing.T) {
	if request, event := unsafe.Sizeof(ioRequest{}), unsafe.Sizeof(ioEvent{}); request != 64 || event != 32 {
		t.Errorf("they have %d and %d bytes, want 64 and 32", request, event)
	}
}

func TestWritesAreAsynchronousOnlyOnOneThreadAndWithPeers(t *testing.T) {
	f, blocks := openAsync(t, os.O_WRONLY)
	f.writeAsync = nil
	wantWritten(t, f, blocks[:blockSize])
	useOneThread(t)
	f.hasPeers = func() bool { return false }
	wantWritten(t, f, blocks[:blockSize])
	f.hasPeers, f.writeAsync, sharedQueue().event = yes, writeShared, ioEvent{}
	if wantWritten(t, f, blocks); sharedQueue().event.result != int64(len(blocks)) {
		t.Errorf("the write has returned with the completion %+v", sharedQueue().event)
	}
}

func TestWriteBlocksWhereTheQueueIsOfNoUse(t *testing.T) {
	useOneThread(t)
	busy, refusing := new(writeQueue), &writeQueue{request: new(ioRequest)} // the kernel does not know its context
	busy.mu.Lock()
	for _, q := range []*writeQueue{nil, busy, refusing} {
		f, blocks := openAsync(t, os.O_WRONLY)
		f.writeAsync = q.write
		wantWritten(t, f, blocks)
	}
	if !refusing.mu.TryLock() {
		t.Error("a refused request keeps the queue")
	}
}

// The kernel refuses the first request at once, and reports the failure of the second in its completion. The queue is free
// after both.
func TestFailedAsynchronousWriteNamesTheFileAndTheCause(t *testing.T) {
	useOneThread(t)
	for access, want := range map[int]error{os.O_RDONLY: syscall.EBADF, os.O_WRONLY: syscall.EINVAL} {
		f, blocks := openAsync(t, access)
		_, err := f.WriteAt(blocks, 1)
		if failed, ok := errors.AsType[*os.PathError](err); !ok || failed.Path != f.Name() || !errors.Is(err, want) {
			t.Errorf("error %v, want %v of %s", err, want, f.Name())
		}
	}
	if result := sharedQueue().event.result; result != -int64(syscall.EINVAL) {
		t.Errorf("the last completion has the result %d", result)
	}
	f, blocks := openAsync(t, os.O_WRONLY)
	if wantWritten(t, f, blocks); sharedQueue().event.result != int64(len(blocks)) {
		t.Error("the next write was not asynchronous")
	}
}

// After a failed sync the kernel may report success for the next one, so the failure must reach the caller.
func TestFailedAsynchronousWriteIsNotRepeated(t *testing.T) {
	useOneThread(t)
	f, blocks := openAsync(t, os.O_WRONLY)
	f.writeAsync = func(*os.File, []byte, int64) (int, error) { return 0, syscall.EIO }
	if _, err := f.WriteAt(blocks, 0); !errors.Is(err, syscall.EIO) {
		t.Errorf("the write has returned %v", err)
	}
	if _, err := writeShared(f.File, blocks, 1); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("the queue has returned %v for a write that is not aligned", err)
	}
}

func TestShortAsynchronousWriteIsCompleted(t *testing.T) {
	useOneThread(t)
	f, blocks := openAsync(t, os.O_WRONLY)
	f.writeAsync = func(file *os.File, p []byte, off int64) (int, error) { return writeShared(file, p[:blockSize], off) }
	blocks[blockSize] = 'y'
	wantWritten(t, f, blocks)
}

// The entries fill several blocks. Each is read through the page cache right after its write.
func TestLogWithAsynchronousWritesOpensAgain(t *testing.T) {
	useOneThread(t)
	const last = 10 * smallInARow
	cfg := Config{Dir: directFolder(t), SegmentSize: 256 << 10, HasPeers: yes}
	s := mustOpen(t, cfg)
	sharedQueue().event = ioEvent{}
	for index := uint64(1); index <= last; index++ {
		mustStore(t, s, index, index)
		var got raft.Log
		if err := s.WAL.GetLog(index, &got); err != nil || !bytes.Equal(got.Data, entries(index, index)[0].Data) {
			t.Fatalf("entry %d: %q, %v", index, got.Data, err)
		}
	}
	if err := s.Close(); err != nil || sharedQueue().event.result <= 0 {
		t.Fatalf("the last completion is %+v; error %v", sharedQueue().event, err)
	}
	checkEntries(t, mustOpen(t, cfg), 1, last)
}
