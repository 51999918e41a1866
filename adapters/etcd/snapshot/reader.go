package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk"
)

var errFrame = errors.New("a frame is out of place, or too short")

// Reader reads a file whose checksum the caller has compared.
type Reader struct {
	Head Head

	from  *bufio.Reader
	kind  byte
	frame bytes.Buffer // grows with what has come
}

// NewReader reads the head of a file.
func NewReader(from io.Reader) (*Reader, error) {
	r, begin := &Reader{from: bufio.NewReaderSize(from, 64<<10)}, make([]byte, len(Magic)+4)
	if _, err := io.ReadFull(r.from, begin); err != nil {
		return nil, err
	}
	if got := binary.BigEndian.Uint32(begin[len(Magic):]); string(begin[:len(Magic)]) != Magic || got != version {
		return nil, fmt.Errorf("unknown format version %d", got)
	}
	if err := r.next(); err != nil {
		return nil, err
	}
	if r.kind != frameHead {
		return nil, errFrame
	}
	return r, json.Unmarshal(r.frame.Bytes(), &r.Head)
}

func (r *Reader) next() error {
	var head [5]byte
	_, err := io.ReadFull(r.from, head[:])
	if r.frame.Reset(); err == nil {
		r.kind = head[0]
		_, err = io.CopyN(&r.frame, r.from, int64(binary.BigEndian.Uint32(head[1:])))
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Read reads the whole backup in a file without Head.Root.
func (r *Reader) Read(p []byte) (int, error) {
	for r.kind == frameHead || r.kind == frameState && r.frame.Len() == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	switch r.kind {
	case frameState:
		return r.frame.Read(p)
	case frameEnd:
		return 0, io.EOF
	}
	return 0, errFrame
}

// Keys passes on the leases and the keys in a file with Head.Root, and reports whether some key was private. It only lends
// the data of a key.
func (r *Reader) Keys(lease func(id, ttl int64) error, key func(*sdk.Key) error) (private bool, err error) {
	for err == nil {
		if err = r.next(); err != nil {
			break
		}
		data := r.frame.Bytes()
		number := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[8*i:])) }
		switch {
		case r.kind == frameEnd && len(data) == 1:
			return data[0] != 0, nil
		case r.kind == frameLease && len(data) == leaseSize:
			err = lease(number(0), number(1))
		case r.kind == frameKey && len(data) >= keyHead && int64(binary.BigEndian.Uint32(data[keyHead-4:])) <= int64(len(data)-keyHead):
			end := keyHead + int(binary.BigEndian.Uint32(data[keyHead-4:]))
			value := sdk.Value{Revisions: sdk.Revisions{Created: number(0), Modified: number(1), Writes: number(2)}, Lease: number(3)}
			err = key(&sdk.Key{Key: string(data[keyHead:end]), Data: data[end:], Value: value})
		default:
			err = errFrame
		}
	}
	return false, err
}
