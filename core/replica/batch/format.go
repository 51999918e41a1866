package batch

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/base/varint"
)

// The data of a raft entry that holds records:
//
//	offset  0  version, 1 byte: 1
//	        1  term of the leader that packed the batch, 8 bytes, big endian
//	        9  the leader's clock when it proposed the batch, Unix milliseconds, 8 bytes, big endian
//	       17  records to the end, each: length as uvarint, bytes
//
// A batch takes effect only in the term in which it was packed. raft.Apply takes an entry whenever this node leads: if the
// node loses leadership and wins it again while a batch is on its way to raft, the batch would enter the log behind records
// that other nodes proposed in between, after its own node reported it as lost. The term of the raft entry says when raft
// took the batch. Every node compares the two terms and drops the records when they differ.
const (
	version    = 1
	headerSize = 1 + 8 + 8
)

// Sizes of the largest record in bytes.
const (
	MaxRecord      = 16 << 20 // below feature.LargeRecords
	MaxLargeRecord = 80 << 20 // from that level on: a request of 64 MiB, who wrote it, and its guards
)

var errDamaged = errors.New("batch of records is cut off or damaged")

// Entry is a committed entry of the log. It has no records when raft made it for itself (a new term, a change of members),
// and when its batch was packed in another term than that of the entry.
type Entry struct {
	Index, Term uint64
	Time        int64 // the leader's clock when it proposed the entry, Unix milliseconds; 0 without records. A new leader's clock may be behind
	Records     [][]byte
}

// New starts a batch, with capacity for size bytes.
func New(size int, term uint64) []byte {
	dst := append(make([]byte, 0, size), version)
	return append(binary.BigEndian.AppendUint64(dst, term), make([]byte, 8)...)
}

// AppendRecord appends a record behind its length.
func AppendRecord(dst, record []byte) []byte {
	return bulk.Append(binary.AppendUvarint(dst, uint64(len(record))), record)
}

// SetTime sets the time of a batch.
func SetTime(batch []byte, ms int64) { binary.BigEndian.PutUint64(batch[9:], uint64(ms)) }

// Decode reads a batch and appends its records, which are parts of data, to dst.
func Decode(dst [][]byte, data []byte) (term uint64, ms int64, records [][]byte, err error) {
	if len(data) < headerSize {
		return 0, 0, nil, errDamaged
	}
	if data[0] != version {
		return 0, 0, nil, fmt.Errorf("batch of records has version %d, which this release cannot read", data[0])
	}
	term, ms = binary.BigEndian.Uint64(data[1:]), int64(binary.BigEndian.Uint64(data[9:]))
	r := varint.NewReader(data[headerSize:])
	for len(r.Rest()) > 0 {
		dst = append(dst, r.Bytes())
	}
	if r.Err() != nil {
		return 0, 0, nil, errDamaged
	}
	return term, ms, dst, nil
}
