// Package varint reads records in memory that consist of varints, and of fields behind their lengths. The functions
// AppendUvarint and AppendVarint of encoding/binary write such numbers.
//
// The reader accepts only the shortest form of a number, so equal records have equal bytes.
package varint

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"
)

// Reader reads a record from the front. It keeps its first failure and then returns zeros, so a caller can read on and call
// Err once at the end. All bytes and texts that it returns share the memory of the record.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a reader at the start of a record.
func NewReader(record []byte) Reader { return Reader{rest: record} }

// Rest returns the bytes that are not read yet. After a failure there are none.
func (r *Reader) Rest() []byte { return r.rest }

// Err returns the first failure, or nil.
func (r *Reader) Err() error { return r.err }

// Fail ends the reading with an error, unless it has failed before.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
	r.rest = nil
}

// End returns the first failure, or an error if bytes are left.
func (r *Reader) End() error {
	if len(r.rest) > 0 {
		r.Fail("it has %d bytes more than it needs", len(r.rest))
	}
	return r.err
}

// Uvarint reads an unsigned number.
func (r *Reader) Uvarint() uint64 {
	if len(r.rest) > 0 && r.rest[0] < 0x80 { // most numbers have one byte
		v := r.rest[0]
		r.rest = r.rest[1:]
		return uint64(v)
	}
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || r.rest[n-1] == 0 {
		r.Fail("a number cannot be read")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Varint reads a signed number.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Int32 reads a signed number that must fit into 32 bits.
func (r *Reader) Int32() int32 {
	v := r.Varint()
	if v != int64(int32(v)) {
		r.Fail("the number %d has more than 32 bits", v)
		return 0
	}
	return int32(v)
}

// Uint32 reads an unsigned number that must fit into 32 bits.
func (r *Reader) Uint32() uint32 {
	v := r.Uvarint()
	if v > math.MaxUint32 {
		r.Fail("the number %d has more than 32 bits", v)
		return 0
	}
	return uint32(v)
}

// Count reads the length of a list whose elements take at least size bytes each. It fails if the rest cannot hold them, so
// the caller may allocate the list.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.rest)/size) {
		r.Fail("a list has %d elements, and %d bytes are left", n, len(r.rest))
		return 0
	}
	return int(n)
}

// Take reads the next n bytes.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.Fail("a field has %d bytes, and %d are left", n, len(r.rest))
		return nil
	}
	taken := r.rest[:n:n]
	r.rest = r.rest[n:]
	return taken
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Fixed64 reads a big-endian number of 8 bytes.
func (r *Reader) Fixed64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Bytes reads a length, and so many bytes.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }

// Text reads like Bytes. The record must not change while the text is in use.
func (r *Reader) Text() string {
	b := r.Bytes()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// Data reads bytes that can be nil or empty. The number before them is their length plus one, or 0 for nil.
func (r *Reader) Data() []byte {
	n := r.Uvarint()
	if n == 0 {
		return nil
	}
	return r.Take(n - 1)
}
