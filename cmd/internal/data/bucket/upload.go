package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	partSize     = 8 << 20
	maxParts     = 10000 // the limit of S3
	abortTimeout = 5 * time.Second
)

// Put uploads source, and returns nil only after the store has confirmed the object. It holds one part in memory.
// An object appears whole or not at all. After an error it may exist, if only the confirmation was lost.
//
// The library's own streaming upload is unsuitable: it treats io.ErrUnexpectedEOF as the end of the source,
// and needs three requests for a small object.
func (b *Bucket) Put(ctx context.Context, name string, source io.Reader) error {
	var p part
	if err := p.fill(source); err != nil {
		return err
	}
	if p.Len() < partSize {
		info, err := b.client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(p.Bytes()), int64(p.Len()), p.md5, p.sha256,
			minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: b.encryption})
		if err == nil && info.ETag == "" {
			err = errors.New("the response has no ETag: the endpoint is not an S3 store")
		}
		return b.failure("upload", name, err)
	}
	id, err := b.client.NewMultipartUpload(ctx, b.name, b.key(name), minio.PutObjectOptions{ServerSideEncryption: b.encryption})
	if err != nil {
		return b.failure("upload", name, err)
	}
	if err = b.putParts(ctx, name, id, &p, source); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	if b.client.AbortMultipartUpload(ctx, b.name, b.key(name), id) != nil {
		return fmt.Errorf("%w; an incomplete multipart upload may remain in the bucket", err)
	}
	return err
}

// putParts sends p and the rest of source, and completes the upload.
func (b *Bucket) putParts(ctx context.Context, name, id string, p *part, source io.Reader) error {
	var parts []minio.CompletePart
	for number := 1; p.Len() > 0; number++ {
		if number > maxParts {
			return b.failure("upload", name, fmt.Errorf("the object is larger than %d GiB", maxParts*partSize>>30))
		}
		sent, err := b.client.PutObjectPart(ctx, b.name, b.key(name), id, number, bytes.NewReader(p.Bytes()), int64(p.Len()),
			minio.PutObjectPartOptions{Md5Base64: p.md5, Sha256Hex: p.sha256, DisableContentSha256: true})
		if err != nil {
			return b.failure("upload", name, err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: sent.ETag})
		if p.Len() < partSize {
			break
		}
		if err := p.fill(source); err != nil {
			return err
		}
	}
	_, err := b.client.CompleteMultipartUpload(ctx, b.name, b.key(name), id, parts, minio.PutObjectOptions{})
	return b.failure("upload", name, err)
}

// A part is the body of one request. Buckets with Object Lock require the MD5 sum. The signature covers the SHA-256 sum:
// the option DisableContentSha256 only turns off chunked signatures, which some stores lack.
type part struct {
	bytes.Buffer
	md5, sha256 string
}

func (p *part) fill(source io.Reader) error {
	p.Reset()
	if _, err := p.ReadFrom(io.LimitReader(source, partSize)); err != nil {
		return err
	}
	short, long := md5.Sum(p.Bytes()), sha256.Sum256(p.Bytes())
	p.md5, p.sha256 = base64.StdEncoding.EncodeToString(short[:]), hex.EncodeToString(long[:])
	return nil
}
