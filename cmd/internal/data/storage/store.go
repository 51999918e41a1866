// Package storage gives backups the same file operations in a directory and in a bucket.
package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/bucket"
)

// ErrStore is in the error of a request that an object store has refused or not answered. The backup may be intact.
var ErrStore = errors.New("object storage")

// Info describes a file.
type Info = bucket.Object

// reader is the part of an object store that the file system offers too.
type reader interface {
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	Stat(ctx context.Context, name string) (Info, error)
	List(ctx context.Context, dir string) ([]Info, error)
}

// Objects is an object store. Its methods are those of [bucket.Bucket], but take URLs.
type Objects interface {
	reader
	Put(ctx context.Context, name string, content io.Reader) error
	Delete(ctx context.Context, name string) error
}

// Store holds the files of backups. The zero value is the file system.
type Store struct {
	objects Objects
	ctx     context.Context // ends the requests, which readers make through io.ReaderAt
	claim   string          // the object that Lock has written, if any
}

// For returns the store of a path or a URL. It sends no request.
func For(ctx context.Context, name string) (Store, error) {
	switch {
	case bucket.IsURL(name):
		objects, err := openS3(name)
		return InBucket(ctx, objects), err
	case scheme.MatchString(name):
		return Store{}, fmt.Errorf("%s is not supported: name a path or s3://BUCKET/PREFIX", scheme.FindString(name))
	}
	return Store{}, nil
}

// InBucket returns a store that keeps its files as objects.
func InBucket(ctx context.Context, objects Objects) Store { return Store{objects: objects, ctx: ctx} }

// WithContext returns the store with another context for its requests.
func (s Store) WithContext(ctx context.Context) Store {
	s.ctx = ctx
	return s
}

// IsBucket reports whether the files are objects.
func (s Store) IsBucket() bool { return s.objects != nil }

func (s Store) reader() reader {
	if s.IsBucket() {
		return s.objects
	}
	return fileSystem{}
}

// failure adds ErrStore to the error of a request.
func (s Store) failure(err error) error {
	if err == nil || !s.IsBucket() || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrStore, err)
}

// Stat describes a file, without its parts.
func (s Store) Stat(name string) (Info, error) {
	info, err := s.reader().Stat(s.ctx, name)
	return info, s.failure(err)
}

// List returns the regular files in a directory, sorted by name.
func (s Store) List(dir string) ([]Info, error) {
	files, err := s.reader().List(s.ctx, dir)
	return files, s.failure(err)
}

// Names returns the sorted names in a directory. Unlike List, it includes symbolic links.
func (s Store) Names(dir string) (names []string, err error) {
	if s.IsBucket() {
		files, err := s.List(dir)
		for _, file := range files {
			names = append(names, file.Name)
		}
		return names, err
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

// IsPrefix reports whether a URL names a directory of a bucket. It fails if the URL names no object either.
func (s Store) IsPrefix(url string) (bool, error) {
	missing := fmt.Errorf("%s: %w", url, fs.ErrNotExist)
	if CanBeObject(url) {
		switch info, err := s.Stat(url); {
		case errors.Is(err, bucket.ErrDenied): // an access key for PREFIX/* may not read the name PREFIX
			missing = err
		case info.Size > 0 || errors.Is(err, ErrStore): // some stores show a prefix as an empty object
			return false, err
		}
	}
	files, err := s.List(url)
	if err == nil && len(files) == 0 {
		err = missing
	}
	return err == nil, err
}

// CanBeObject reports whether a URL has a name after its bucket and its last slash.
func CanBeObject(url string) bool { return Dir(url) != url && !strings.HasSuffix(url, "/") }

// Upload streams an object into a bucket. The object appears only if write succeeds.
func (s Store) Upload(name string, write func(io.Writer) error) error {
	r, w := io.Pipe()
	stored := make(chan error, 1)
	go func() { // ends when w is closed
		err := s.failure(s.objects.Put(s.ctx, name, r))
		r.CloseWithError(err)
		stored <- err
	}()
	err := write(w)
	if err == nil {
		err = s.CheckLock() // a later writer may have used the name meanwhile
	}
	if err != nil {
		w.CloseWithError(errors.New("the backup is not complete")) // err itself could look like the end of the content
		<-stored
		return err
	}
	return errors.Join(w.Close(), <-stored)
}

// Remove deletes a file that has no parts. It fails if another writer has replaced the caller of Lock.
func (s Store) Remove(name string) error {
	if err := s.CheckLock(); err != nil {
		return err
	}
	return s.remove(name)
}

func (s Store) remove(name string) error {
	if s.IsBucket() {
		return s.failure(s.objects.Delete(s.ctx, name))
	}
	return os.Remove(name)
}

// Rename moves a file that has no parts.
func (s Store) Rename(from, to string) error {
	if !s.IsBucket() {
		return os.Rename(from, to)
	}
	content, closer, err := s.Open(from)
	if err != nil {
		return err
	}
	defer closer.Close()
	if err := s.objects.Put(s.ctx, to, content); err != nil {
		return s.failure(err)
	}
	return s.Remove(from)
}
