package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// headRange is the number of bytes that OpenHead requests first.
const headRange = 256 << 10

// Open opens a file that has no parts. Only one goroutine may read it at a time.
func (s Store) Open(name string) (*io.SectionReader, io.Closer, error) { return s.open(name, false) }

// OpenHead is Open for a caller that reads only the beginning of the file.
func (s Store) OpenHead(name string) (*io.SectionReader, io.Closer, error) { return s.open(name, true) }

func (s Store) open(name string, inRanges bool) (*io.SectionReader, io.Closer, error) {
	if !s.IsBucket() {
		return openFile(name)
	}
	info, err := s.Stat(name)
	if err != nil {
		return nil, nil, err
	}
	r := &objectReader{store: s, inRanges: inRanges, parts: []part{{name: name, to: position{offset: info.Size}}}}
	return io.NewSectionReader(r, 0, info.Size), r, nil
}

// objectReader reads consecutive objects as one file. Sequential reads cost one request for each object.
type objectReader struct {
	store Store
	parts []part
	gap   error // for reads after the last part; nil if the file ends there

	inRanges bool // each request asks only for as many bytes as precede it, and at least for headRange

	body        io.ReadCloser // nil if no object is open
	offset, end int64         // of body in the file
}

// ReadAt implements io.ReaderAt. It continues a download that breaks after some progress.
func (r *objectReader) ReadAt(b []byte, offset int64) (done int, err error) {
	for done < len(b) {
		at := offset + int64(done)
		fresh := r.body == nil || r.offset != at || at == r.end
		if fresh {
			if err := r.seek(at); err != nil {
				return done, err
			}
		}
		n, err := io.ReadFull(r.body, b[done:min(int64(len(b)), r.end-offset)])
		done, r.offset = done+n, at+int64(n)
		if err == nil {
			continue
		}
		_ = r.Close() // the download has failed already
		if fresh && n == 0 {
			return done, r.store.failure(fmt.Errorf("read byte %d: %w", at, err))
		}
	}
	return done, nil
}

// seek opens the object that has an offset of the file.
func (r *objectReader) seek(offset int64) error {
	_ = r.Close() // no data depend on it
	for _, p := range r.parts {
		if offset >= p.to.offset {
			continue
		}
		r.offset, r.end = offset, p.to.offset
		if p.data != nil {
			r.body = io.NopCloser(bytes.NewReader(p.data[offset-p.from.offset:]))
			return nil
		}
		var length int64
		if r.inRanges {
			length = max(offset, headRange)
		}
		body, err := r.store.reader().Get(r.store.ctx, p.name, offset-p.from.offset, length)
		if isMissing(err) { // without fs.ErrNotExist, which would mean that the whole file is missing
			return errors.New(p.name + " was deleted meanwhile")
		}
		if err == nil {
			r.body = body
		}
		return r.store.failure(err)
	}
	if r.gap != nil {
		return r.gap
	}
	return io.EOF
}

// Close implements io.Closer.
func (r *objectReader) Close() error {
	body := r.body
	r.body = nil
	if body == nil {
		return nil
	}
	return body.Close()
}

// readStart returns the first bytes of an object.
func (s Store) readStart(name string, length int64) ([]byte, error) {
	body, err := s.reader().Get(s.ctx, name, 0, length)
	if err != nil {
		return nil, s.failure(err)
	}
	defer body.Close()
	data := make([]byte, length)
	_, err = io.ReadFull(body, data)
	return data, s.failure(err)
}
