package varint

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
	"testing"
)

func readAll(r *Reader) []any {
	return []any{r.Byte(), r.Uvarint(), r.Varint(), r.Int32(), r.Uint32(), r.Fixed64(), r.Count(2), r.Text(), r.Data(), r.Data(), r.Data()}
}

func TestReaderReadsEveryFieldAndRefusesEveryCut(t *testing.T) {
	record := binary.AppendVarint(binary.AppendUvarint([]byte{200}, math.MaxUint64), math.MinInt64)
	record = binary.AppendUvarint(binary.AppendVarint(record, math.MinInt32), math.MaxUint32)
	record = append(binary.BigEndian.AppendUint64(record, 258), 3, 2, 'h', 'i', 0, 1, 2, 'x')
	want := []any{
		byte(200), uint64(math.MaxUint64), int64(math.MinInt64), int32(math.MinInt32), uint32(math.MaxUint32), uint64(258), 3,
		"hi", []byte(nil), []byte{}, []byte("x"),
	}
	r := NewReader(record)
	if got := readAll(&r); r.End() != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%#v, %v", got, r.Err())
	}
	for end := range len(record) {
		r := NewReader(record[:end])
		readAll(&r)
		if r.Err() == nil {
			t.Errorf("the reader accepts the first %d of %d bytes", end, len(record))
		}
	}
}

func TestFirstFailureEndsTheReading(t *testing.T) {
	for _, test := range []struct {
		record []byte
		read   func(*Reader)
		want   string
	}{
		{[]byte{0x81, 0}, func(r *Reader) { r.Uvarint() }, "a number cannot be read"},
		{append(bytes.Repeat([]byte{0xff}, 9), 2), func(r *Reader) { r.Uvarint() }, "a number cannot be read"},
		{binary.AppendVarint(nil, math.MaxInt32+1), func(r *Reader) { r.Int32() }, "the number 2147483648 has more than 32 bits"},
		{binary.AppendUvarint(nil, 1<<32), func(r *Reader) { r.Uint32() }, "the number 4294967296 has more than 32 bits"},
		{[]byte{2, 0, 0}, func(r *Reader) { r.Count(2) }, "a list has 2 elements, and 3 bytes are left"},
		{[]byte{3, 0}, func(r *Reader) { r.Bytes() }, "a field has 3 bytes, and 2 are left"},
		{[]byte{0}, func(r *Reader) { _ = r.End() }, "it has 2 bytes more than it needs"},
	} {
		r := NewReader(append(test.record, 7))
		test.read(&r)
		if next := r.Byte(); next != 0 || r.Err() == nil || r.Err().Error() != test.want {
			t.Errorf("% x: the next byte is %d, and the error %v, want %q", test.record, next, r.Err(), test.want)
		}
	}
}

func TestAppendingToAFieldLeavesTheRecordAlone(t *testing.T) {
	r := NewReader([]byte{1, 'a', 7})
	_ = append(r.Bytes(), 9)
	if next := r.Byte(); next != 7 {
		t.Errorf("the next byte is %d", next)
	}
}
