package storage

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// fileSystem reads local files.
type fileSystem struct{}

// Get implements reader.
func (fileSystem) Get(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	return openAt(name, os.O_RDONLY, offset)
}

// Stat implements reader.
func (fileSystem) Stat(_ context.Context, name string) (Info, error) {
	info, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return Info{Name: info.Name(), Size: info.Size(), Modified: info.ModTime(), Version: info.ModTime().UTC().String()}, nil
}

// List implements reader.
func (fileSystem) List(_ context.Context, dir string) (files []Info, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
			files = append(files, Info{Name: info.Name(), Size: info.Size(), Modified: info.ModTime()})
		}
	}
	return files, err
}

func openAt(name string, flag int, offset int64) (*os.File, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func openFile(name string) (*io.SectionReader, io.Closer, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return io.NewSectionReader(f, 0, info.Size()), f, nil
}

// isCopyOfBucket reports whether a local file has parts.
func isCopyOfBucket(name string) bool {
	_, err := os.Stat(partsDir(name))
	return err == nil
}

// fileAppender appends to a local file.
type fileAppender struct {
	*os.File
	size int64
	cut  bool // another program has changed the size, which a later write would hide
}

func createFile(name string, head []byte) (Appender, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	a := &fileAppender{File: f}
	err = a.Append(head, 0)
	if err == nil {
		err = durable.SyncDir(filepath.Dir(name))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(name))
	}
	return a, nil
}

func continueFile(name string, size int64) (Appender, error) {
	f, err := openAt(name, os.O_WRONLY, size)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(size); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &fileAppender{File: f, size: size}, nil
}

// Append implements Appender.
func (f *fileAppender) Append(data []byte, _ uint64) error {
	if info, err := f.Stat(); err == nil && info.Size() != f.size {
		f.cut = true
	}
	if _, err := f.Write(data); err != nil {
		return err
	}
	f.size += int64(len(data))
	if _, err := os.Stat(f.Name()); err != nil { // writes to a deleted file succeed
		return err
	}
	return f.Sync()
}

// IsFull implements Appender.
func (*fileAppender) IsFull() bool { return false }
