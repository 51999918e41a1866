package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

const prefix = "s3://backups/grove"

// fakeBucket is an object store in memory.
type fakeBucket struct {
	mu       sync.Mutex // guards all fields
	objects  map[string][]byte
	fails    func(step string) bool // the steps are read, put, confirm and delete
	uploaded int
	sent     int    // the bytes that downloads have asked for, even if the command has not read them
	archived string // an object that cannot be downloaded
}

func newBucket() (*fakeBucket, storage.Store) {
	b := &fakeBucket{objects: make(map[string][]byte)}
	b.refuse()
	return b, storage.InBucket(context.Background(), b)
}

func (b *fakeBucket) refuse(steps ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fails = func(step string) bool { return slices.Contains(steps, step) }
}

func (b *fakeBucket) do(step string, body func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fails(step) {
		return errors.New(step + " is refused")
	}
	body()
	return nil
}

func (b *fakeBucket) read(name string) (data []byte, err error) {
	if err = b.do("read", func() { data = b.objects[name] }); err == nil && data == nil {
		err = fs.ErrNotExist
	}
	return data, err
}

func (b *fakeBucket) Get(_ context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	data, err := b.read(name)
	b.mu.Lock()
	defer b.mu.Unlock()
	if name == b.archived {
		return nil, errors.New(name + " is archived")
	}
	if data = data[min(offset, int64(len(data))):]; length > 0 {
		data = data[:min(length, int64(len(data)))]
	}
	b.sent += len(data)
	return io.NopCloser(bytes.NewReader(data)), err
}

func (b *fakeBucket) Stat(_ context.Context, name string) (storage.Info, error) {
	data, err := b.read(name)
	return storage.Info{Size: int64(len(data)), Version: version(data)}, err
}

func version(data []byte) string { return fmt.Sprint(crc32.ChecksumIEEE(data)) }

func (b *fakeBucket) List(_ context.Context, dir string) (files []storage.Info, err error) {
	err = b.do("read", func() {
		for _, name := range slices.Sorted(maps.Keys(b.objects)) {
			if name == dir+"/"+path.Base(name) {
				files = append(files, storage.Info{Name: path.Base(name), Size: int64(len(b.objects[name])), Version: version(b.objects[name])})
			}
		}
	})
	return files, err
}

func (b *fakeBucket) Put(_ context.Context, name string, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err == nil {
		err = b.do("put", func() { b.objects[name], b.uploaded = data, b.uploaded+len(data) })
	}
	if err != nil {
		return err
	}
	return b.do("confirm", func() {})
}

func (b *fakeBucket) Delete(_ context.Context, name string) error {
	return b.do("delete", func() { delete(b.objects, name) })
}
