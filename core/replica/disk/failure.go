package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// failure is the first error of a write to the disk. It stays until the node is restarted: after a failed fsync the kernel
// may drop the pages that it could not write, and report success for the next fsync. So after the first error nothing is
// written any more.
type failure struct {
	onFirst func() // called once, when the first error is noted

	begun, ended atomic.Uint64 // calls of do

	mu    sync.Mutex // guards first
	first error
}

func (f *failure) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.first
}

// do runs a write, unless an earlier one has failed, and notes its error.
func (f *failure) do(action string, write func() error) error {
	if err := f.err(); err != nil {
		return err
	}
	f.begun.Add(1)
	defer f.ended.Add(1)
	return f.note(action, write())
}

// note remembers the error if it is the first, and returns it with the action that failed.
func (f *failure) note(action string, err error) error {
	if err == nil || errors.Is(err, wal.ErrClosed) {
		return err
	}
	err = fmt.Errorf("%s: %w", action, err)
	if f.set(err) {
		f.onFirst()
	}
	return err
}

func (f *failure) set(err error) (isFirst bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.first == nil {
		f.first, isFirst = err, true
	}
	return isFirst
}

// Opening a file fails when the process or the machine has no descriptor or memory left. The disk is not broken then. The
// log has reserved descriptors, see ReserveDescriptors. Without any left, it retries for two seconds.

const (
	shortageTime  = 2 * time.Second       // how long a file is tried to be opened: writes of clients wait meanwhile
	shortagePause = 20 * time.Millisecond // between two attempts
)

// IsShortage reports whether an error is a lack of descriptors or memory, which a restart ends.
func IsShortage(err error) bool {
	for _, shortage := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, syscall.EINTR} {
		if errors.Is(err, shortage) {
			return true
		}
	}
	return false
}

// patiently calls open until it succeeds, fails for another reason than a shortage, or has failed for shortageTime.
func patiently(open func() error) error {
	for began := time.Now(); ; {
		err := withReserve(open)
		if !IsShortage(err) || time.Since(began) >= shortageTime {
			return err
		}
		<-time.After(shortagePause)
	}
}

// create makes a file of the log. A file that could be made, but not allocated, is deleted before the next attempt.
func create(fs FileSystem, dir, name string, size uint64) (made types.WritableFile, err error) {
	err = patiently(func() error {
		made, err = fs.Create(dir, name, size)
		if IsShortage(err) && !isOpening(err) {
			_ = fs.Delete(dir, name) // if it is still there, the next attempt says so
		}
		return err
	})
	return made, err
}

// syncNew makes a new file and its name durable. A file system does the second after the first, and needs a descriptor for
// it. When it had none, the data is durable, and only the name is left to do: a failed fsync must not be repeated.
func syncNew(file types.WritableFile, name string) error {
	err := file.Sync()
	if IsShortage(err) && isOpening(err) {
		return patiently(func() error { return SyncDir(filepath.Dir(name)) })
	}
	return err
}

// isOpening reports whether it was a file that could not be opened.
func isOpening(err error) bool {
	failed, ok := errors.AsType[*os.PathError](err)
	return ok && failed.Op == "open"
}
