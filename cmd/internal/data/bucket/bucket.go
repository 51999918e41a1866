package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const scheme = "s3://"

// A Bucket is a prefix in a bucket, used like a directory. The empty name refers to the object whose key is the prefix.
// The error for a missing object matches fs.ErrNotExist.
type Bucket struct {
	client       *minio.Core
	name, prefix string
	region       string             // of the settings; "" lets the library ask the store
	encryption   encrypt.ServerSide // for uploads; may be nil
}

// An Object describes a stored object. Name is relative to the prefix.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time
	Version  string // changes when the content does
	Archived bool   // its storage class cannot be read at once; only List sets it
}

// IsURL reports whether a location names a bucket.
func IsURL(location string) bool { return strings.HasPrefix(location, scheme) }

// Open prepares access to s3://BUCKET/PREFIX. It sends no request to the store.
func Open(location string) (*Bucket, error) {
	return open(location, (&net.Dialer{Timeout: stallTimeout}).DialContext)
}

func open(location string, dial dialFunc) (*Bucket, error) {
	name, prefix, _ := strings.Cut(strings.TrimPrefix(location, scheme), "/")
	prefix = strings.Trim(prefix, "/")
	if strings.Contains(name, ":") {
		return nil, errors.New("an s3:// URL has no port or password: set AWS_ENDPOINT_URL and AWS_SECRET_ACCESS_KEY")
	}
	if !IsURL(location) || s3utils.CheckValidBucketName(name) != nil {
		return nil, fmt.Errorf("%q has no valid bucket name: write s3://BUCKET/PREFIX", location)
	}
	if prefix == "." || prefix != "" && !fs.ValidPath(prefix) {
		return nil, fmt.Errorf(`%q: the prefix must be UTF-8, and no element may be empty, "." or ".."`, location)
	}
	b := &Bucket{name: name, prefix: prefix}
	if err := b.configure(dial); err != nil {
		return nil, fmt.Errorf("%s: %s", location, oneLine(err))
	}
	return b, nil
}

// WithPrefix returns another prefix of the same bucket, which shares the connections.
func (b *Bucket) WithPrefix(prefix string) *Bucket {
	other := *b
	other.prefix = strings.Trim(prefix, "/")
	return &other
}

// URL returns the location of an object.
func (b *Bucket) URL(name string) string {
	return strings.TrimSuffix(scheme+b.name+"/"+b.key(name), "/")
}

func (b *Bucket) key(name string) string { return strings.Trim(b.prefix+"/"+name, "/") }

// Stat describes an object. S3 gives the same answer here for a missing bucket as for a missing object.
func (b *Bucket) Stat(ctx context.Context, name string) (Object, error) {
	if b.key(name) == "" {
		return Object{}, b.failure("stat", name, fs.ErrNotExist)
	}
	info, err := b.client.StatObject(ctx, b.name, b.key(name), minio.StatObjectOptions{})
	return Object{Name: name, Size: info.Size, Modified: info.LastModified, Version: info.ETag}, b.readFailure(ctx, "stat", name, err)
}

// List returns the objects directly under the prefix, sorted by name.
func (b *Bucket) List(ctx context.Context) ([]Object, error) {
	prefix := strings.TrimPrefix(b.prefix+"/", "/")
	var objects []Object
	for info := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix}) {
		if info.Err != nil {
			return nil, b.failure("list", "", info.Err)
		}
		if name := strings.TrimPrefix(info.Key, prefix); name != "" && !strings.Contains(name, "/") {
			archived := info.StorageClass == "GLACIER" || info.StorageClass == "DEEP_ARCHIVE"
			objects = append(objects, Object{name, info.Size, info.LastModified, info.ETag, archived})
		}
	}
	if ctx.Err() != nil { // Between two pages, the library ends a canceled list without an error.
		return nil, b.failure("list", "", ctx.Err())
	}
	slices.SortFunc(objects, func(x, y Object) int { return cmp.Compare(x.Name, y.Name) })
	return objects, nil
}

// Delete removes an object, if it exists.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	err := b.failure("delete", name, b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{}))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Get reads an object from an offset. A store sends and bills unread bytes too, so a caller that needs only a part
// names its length; 0 means all. A store may ignore the length.
func (b *Bucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if length > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	} else if offset != 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	body, _, header, err := b.client.GetObject(ctx, b.name, b.key(name), options)
	switch {
	case minio.ToErrorResponse(err).Code == "InvalidRange": // The offset is at or after the end.
		return io.NopCloser(strings.NewReader("")), nil
	case err != nil:
		return nil, b.readFailure(ctx, "read", name, err)
	case offset != 0 && header.Get("Content-Range") == "":
		_ = body.Close()
		return nil, b.failure("read", name, errors.New("the store ignores the Range header"))
	}
	return download{body, b, name}, nil
}

// A download adds the object's URL to read errors.
type download struct {
	io.ReadCloser
	bucket *Bucket
	name   string
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		return n, err
	}
	return n, d.bucket.failure("read", d.name, err)
}
