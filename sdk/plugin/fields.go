package plugin

import (
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// fieldWriter appends fields in protobuf's wire format. Like generated code, it leaves out numbers and texts that are zero.
type fieldWriter struct{ out []byte }

func (w *fieldWriter) number(field protowire.Number, v int64) {
	if v != 0 {
		w.out = protowire.AppendVarint(protowire.AppendTag(w.out, field, protowire.VarintType), uint64(v))
	}
}

// zigzag appends a sint32 or a sint64.
func (w *fieldWriter) zigzag(field protowire.Number, v int64) {
	w.number(field, int64(protowire.EncodeZigZag(v)))
}

func (w *fieldWriter) text(field protowire.Number, v string) {
	if v != "" {
		w.out = protowire.AppendString(protowire.AppendTag(w.out, field, protowire.BytesType), v)
	}
}

// data appends optional bytes, also empty ones, unless they are nil.
func (w *fieldWriter) data(field protowire.Number, v []byte) {
	if v != nil {
		w.out = protowire.AppendBytes(protowire.AppendTag(w.out, field, protowire.BytesType), v)
	}
}

// nested appends a message, whose fields write appends. It leaves one byte for the length, and adds more if needed.
func (w *fieldWriter) nested(field protowire.Number, write func()) {
	w.out = append(protowire.AppendTag(w.out, field, protowire.BytesType), 0)
	start := len(w.out)
	write()
	var length [10]byte
	w.out = slices.Replace(w.out, start-1, start, protowire.AppendVarint(length[:0], uint64(len(w.out)-start))...)
}

// fieldReader reads fields in protobuf's wire format. It fails at the first one that it cannot read, and reads no more.
type fieldReader struct {
	rest   []byte // of the message that is being read
	failed bool

	field protowire.Number // the one that next has found
	kind  protowire.Type
}

// next reads the tag of the next field, and reports whether there is one. The caller then reads its value, or fails.
func (r *fieldReader) next() bool {
	if r.failed || len(r.rest) == 0 {
		return false
	}
	var n int
	r.field, r.kind, n = protowire.ConsumeTag(r.rest)
	return r.skip(n, r.kind)
}

// skip passes n bytes that protowire has read, if it could and the field is of this kind.
func (r *fieldReader) skip(n int, kind protowire.Type) bool {
	if r.failed = r.failed || n < 0 || r.kind != kind; !r.failed {
		r.rest = r.rest[n:]
	}
	return !r.failed
}

func (r *fieldReader) number() int64 {
	v, n := protowire.ConsumeVarint(r.rest)
	r.skip(n, protowire.VarintType)
	return int64(v)
}

func (r *fieldReader) zigzag32() int32 {
	return int32(protowire.DecodeZigZag(uint64(r.number()) & math.MaxUint32))
}

func (r *fieldReader) zigzag64() int64 { return protowire.DecodeZigZag(uint64(r.number())) }

// bytes returns a part of the input, not a copy.
func (r *fieldReader) bytes() []byte {
	v, n := protowire.ConsumeBytes(r.rest)
	r.skip(n, protowire.BytesType)
	return slices.Clip(v)
}

// nested reads a message, and calls read for each of its fields.
func (r *fieldReader) nested(read func()) {
	inner := r.bytes()
	outer := r.rest
	for r.rest = inner; r.next(); {
		read()
	}
	r.rest = outer
}

// count returns the number of fields in the message that nested would read, if they are messages too. It reads nothing.
func (r *fieldReader) count() (n int) {
	ahead := *r
	ahead.nested(func() {
		ahead.bytes()
		n++
	})
	return n
}
