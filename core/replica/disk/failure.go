package disk

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	wal "github.com/hashicorp/raft-wal"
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
