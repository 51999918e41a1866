// Package entrysum makes and checks the checksum of an entry of the log.
//
// The leader makes the checksum before the entry leaves it, and the entry keeps it on the network, on every disk and until
// Apply. It is in raft.Log.Extensions: one byte for the [Form], and the CRC-32C of
// that byte, the index, term, type, time and data, 4 bytes big endian.
package entrysum

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// Form says what the data of an entry is. The numbers are part of the log's format.
type Form byte

// The forms.
const (
	Plain     Form = 1
	Encrypted Form = 2 // only on a disk
)

// Size is the length of a checksum, with its form.
const Size = 5

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Of returns the checksum that an entry should have.
func Of(e *raft.Log, form Form) (sum [Size]byte) {
	head := append(make([]byte, 0, 26), byte(form), byte(e.Type))
	head = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(head, e.Index), e.Term)
	if !e.AppendedAt.IsZero() {
		head = binary.BigEndian.AppendUint64(head, uint64(e.AppendedAt.UnixNano()))
	}
	sum[0] = byte(form)
	binary.BigEndian.PutUint32(sum[1:], crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, e.Data))
	return sum
}

// Add gives an entry its checksum, unless it has one.
func Add(e *raft.Log, form Form) {
	if len(e.Extensions) == 0 {
		sum := Of(e, form)
		e.Extensions = sum[:]
	}
}

// Is reports whether an entry has a right checksum of a form.
func Is(e *raft.Log, form Form) bool {
	return len(e.Extensions) == Size && Form(e.Extensions[0]) == form && [Size]byte(e.Extensions) == Of(e, form)
}

// Check returns an error if an entry has a wrong checksum. A stored entry can have none.
func Check(e *raft.Log) error {
	if len(e.Extensions) > 0 && !Is(e, Plain) {
		return fmt.Errorf("entry %d is damaged: its checksum is wrong", e.Index)
	}
	return nil
}

// Receive checks entries that have come from another member, and gives a checksum to those that have none.
func Receive(entries []*raft.Log) error {
	for _, e := range entries {
		if err := Check(e); err != nil {
			return err
		}
		Add(e, Plain)
	}
	return nil
}
