package offline

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// partial ends the name of a file that is not complete yet. A process that is killed leaves it behind.
const partial = ".partial"

// abandoned is the age at which a partial file is deleted, since the last write to it.
const abandoned = time.Hour

// absent returns an error if there is a file of this name.
func absent(name string) error {
	if _, err := os.Lstat(name); !errors.Is(err, os.ErrNotExist) {
		return errors.Join(fmt.Errorf("%s exists already", name), err)
	}
	return nil
}

// WriteNew writes a new file, which gets its name when it is complete and on disk. Only its owner can read it.
func WriteNew(name string, write func(*os.File) error) (size int64, err error) {
	removeAbandoned(name)
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*"+partial)
	if failed, ok := errors.AsType[*os.PathError](err); ok { // the user does not know the temporary name
		failed.Op, failed.Path = "create a file in", filepath.Dir(name)
	}
	if err != nil {
		return 0, err
	}
	err = write(f)
	size, seekErr := f.Seek(0, io.SeekEnd)
	if err := durable.Finish(f, errors.Join(err, seekErr)); err != nil {
		return 0, err
	}
	if err := absent(name); err != nil { // another process may have been quicker
		return 0, errors.Join(err, os.Remove(f.Name()))
	}
	return size, durable.RenameNew(f.Name(), name)
}

// removeAbandoned deletes what earlier attempts to write the same file have left behind.
func removeAbandoned(name string) {
	found, _ := os.ReadDir(filepath.Dir(name)) // without the folder, the file cannot be written either
	for _, entry := range found {
		if !strings.HasPrefix(entry.Name(), filepath.Base(name)+".") || !strings.HasSuffix(entry.Name(), partial) {
			continue
		}
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > abandoned {
			_ = os.Remove(filepath.Join(filepath.Dir(name), entry.Name())) // the next attempt tries again
		}
	}
}

// SaveState writes a backup of a state: what a snapshot of the node in head has.
func (t Target) SaveState(head Head, state io.Reader) (Saved, error) {
	if err := t.check(); err != nil {
		return Saved{}, err
	}
	if t.Verify {
		return t.saveVerified(received{head, state})
	}
	return t.save(received{head, state})
}

// received is a state that comes from a running server.
type received struct {
	head  Head
	state io.Reader
}

func (r received) about() Head                      { return r.head }
func (r received) snapshot() (io.ReadCloser, error) { return io.NopCloser(r.state), nil }
func (r received) entries() iter.Seq2[disk.Stored, error] {
	return func(func(disk.Stored, error) bool) {}
}
func (r received) Close() error { return nil }
