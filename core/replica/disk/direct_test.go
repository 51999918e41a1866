package disk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// memoryFile is a log file that counts how it is written.
type memoryFile struct {
	data                []byte
	syncs, direct, open int
	openErr, directErr  error
	reached, fresh      int // the end of the direct writes so far, and how many of them went beyond it
}

func (m *memoryFile) ReadAt(p []byte, off int64) (int, error)  { return copy(p, m.data[off:]), nil }
func (m *memoryFile) WriteAt(p []byte, off int64) (int, error) { return copy(m.data[off:], p), nil }
func (m *memoryFile) Sync() error                              { m.syncs++; return nil }
func (m *memoryFile) Close() error                             { return nil }

// memoryBlocks is the same file, opened for direct writes.
type memoryBlocks struct{ *memoryFile }

func (m memoryBlocks) Close() error { m.open--; return nil }

func (m memoryBlocks) WriteAt(p []byte, off int64) (int, error) {
	if off%blockSize != 0 || len(p)%blockSize != 0 || uintptr(unsafe.Pointer(&p[0]))%blockSize != 0 {
		return 0, errors.New("the write is not aligned")
	}
	if m.direct++; m.directErr != nil {
		return 0, m.directErr
	}
	if end := int(off) + len(p); end > m.reached {
		m.reached, m.fresh = end, m.fresh+1
	}
	return copy(m.data[off:][:len(p)], p), nil
}

// appender writes to a memoryFile as raft-wal does.
type appender struct {
	*memoryFile
	file     *file
	written  []byte
	observed int // calls of onSync
}

func newAppender(size int) *appender {
	a := &appender{memoryFile: &memoryFile{data: make([]byte, size)}}
	a.file = &file{WritableFile: a.memoryFile, failure: &failure{onFirst: func() {}}, onSync: func(time.Duration) { a.observed++ }}
	a.file.direct = directWriter{content: a.memoryFile, size: int64(size), open: func() (blockFile, error) {
		if a.openErr != nil {
			return nil, a.openErr
		}
		a.open++
		return memoryBlocks{a.memoryFile}, nil
	}}
	return a
}

// add appends so many times so many bytes, and checks that the file has all of them, followed by zeros.
func (a *appender) add(t *testing.T, times, size int) {
	t.Helper()
	for range times {
		off := len(a.written)
		for i := range size {
			a.written = append(a.written, byte(1+(off+i)%251))
		}
		n, err := a.file.WriteAt(a.written[off:], int64(off))
		if err = errors.Join(err, a.file.Sync()); err != nil || n != size {
			t.Fatalf("wrote %d of %d bytes at %d: %v", n, size, off, err)
		}
	}
	if rest, ok := bytes.CutPrefix(a.data, a.written); !ok || bytes.Count(rest, []byte{0}) != len(rest) {
		t.Fatalf("the file differs from the %d bytes that were appended", len(a.written))
	}
}

func TestEveryAppendIsDirectOrSynced(t *testing.T) {
	a, random := newAppender(2<<20), rand.New(rand.NewPCG(1, 2))
	const appends = 1000
	for range appends {
		size := []int{8, 200, 1000, blockSize, blockSize - len(a.written)%blockSize}[random.IntN(5)]
		if random.IntN(100) == 0 {
			size += blockSize
		}
		a.add(t, 1, size)
	}
	if a.direct < appends/2 || a.direct+a.syncs != appends || a.observed != appends {
		t.Errorf("%d appends: %d direct, %d synced, %d reported", appends, a.direct, a.syncs, a.observed)
	}
}

// The file ends within the third stretch of zeros, and not at the end of a block.
func TestFewDirectWritesReachUnwrittenBlocks(t *testing.T) {
	const size = 2*zeroAhead + 3*blockSize + 100
	a := newAppender(size)
	a.add(t, size/100, 100)
	if a.fresh != 3 || a.reached != size-100 {
		t.Errorf("%d direct writes reached unwritten blocks, up to byte %d of %d; want 3", a.fresh, a.reached, size)
	}
}

func TestAppendsOfMixedSizesStayBuffered(t *testing.T) {
	a := newAppender(1 << 20)
	for range 5 {
		a.add(t, smallInARow, 100)
		a.add(t, 1, blockSize+1)
	}
	if a.direct != 0 {
		t.Errorf("%d direct writes", a.direct)
	}
}

func TestRewriteKeepsTheBytesBehindIt(t *testing.T) {
	a := newAppender(1 << 20)
	a.add(t, 2*smallInARow, 100)
	if _, err := a.file.WriteAt(a.written[8:16], 8); err != nil {
		t.Fatal(err)
	}
	a.add(t, 1, 100)
}

func TestFullOrClosedFileKeepsNoSecondDescriptor(t *testing.T) {
	full, closed := newAppender(10_000), newAppender(1<<20)
	full.add(t, 100, 100)
	closed.add(t, 100, 100)
	if err := closed.file.Close(); err != nil {
		t.Fatal(err)
	}
	for _, a := range []*appender{full, closed} {
		if a.direct == 0 || a.open != 0 {
			t.Errorf("%d direct writes, %d descriptors left", a.direct, a.open)
		}
	}
}

func TestAppendsAreBufferedWhereDirectOnesAreRefused(t *testing.T) {
	noDescriptor, largeSectors := newAppender(1<<20), newAppender(1<<20)
	noDescriptor.openErr, largeSectors.directErr = syscall.EMFILE, syscall.EINVAL
	for _, a := range []*appender{noDescriptor, largeSectors} {
		if a.add(t, 200, 100); a.syncs != 200 || a.direct > 1 || a.open != 0 {
			t.Errorf("%d of 200 appends synced, %d direct attempts, %d descriptors left", a.syncs, a.direct, a.open)
		}
	}
}

func TestFailedDirectWriteStopsTheLog(t *testing.T) {
	a := newAppender(1 << 20)
	a.add(t, 2*smallInARow, 100)
	a.directErr = syscall.EIO
	for range 2 {
		if _, err := a.file.WriteAt([]byte("entry"), int64(len(a.written))); !errors.Is(err, syscall.EIO) {
			t.Errorf("the write returned %v", err)
		}
		if err := a.file.Sync(); !errors.Is(err, syscall.EIO) {
			t.Errorf("the sync returned %v", err)
		}
		a.directErr = nil
	}
}
