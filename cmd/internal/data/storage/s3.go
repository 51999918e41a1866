package storage

import (
	"context"
	"io"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/bucket"
)

// s3 implements Objects for the URLs of one bucket.
type s3 struct{ bucket *bucket.Bucket }

func openS3(url string) (s3, error) {
	b, err := bucket.Open(url)
	return s3{b}, err
}

func (s s3) at(url string) *bucket.Bucket {
	_, key, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	return s.bucket.WithPrefix(key)
}

// Get implements Objects.
func (s s3) Get(ctx context.Context, url string, offset, length int64) (io.ReadCloser, error) {
	return s.at(url).Get(ctx, "", offset, length)
}

// Stat implements Objects.
func (s s3) Stat(ctx context.Context, url string) (Info, error) { return s.at(url).Stat(ctx, "") }

// List implements Objects.
func (s s3) List(ctx context.Context, url string) ([]Info, error) { return s.at(url).List(ctx) }

// Put implements Objects.
func (s s3) Put(ctx context.Context, url string, content io.Reader) error {
	return s.at(url).Put(ctx, "", content)
}

// Delete implements Objects.
func (s s3) Delete(ctx context.Context, url string) error { return s.at(url).Delete(ctx, "") }
