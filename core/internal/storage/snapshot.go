package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk/access"
)

var errDamaged = errors.New("the reserve in the snapshot is damaged")

// Append appends the reserve as a snapshot has it: Capacity, Full, total and the number of owners; then for each owner its
// base, the length of its name, and the name. Numbers have 8 bytes and are big-endian.
func (r *Reserve) Append(dst []byte) []byte {
	dst = appendNumbers(dst, r.Capacity, r.Full, r.total, int64(len(r.bases)))
	for _, owner := range slices.Sorted(maps.Keys(r.bases)) {
		dst = append(appendNumbers(dst, r.bases[owner], int64(len(owner))), owner...)
	}
	return dst
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

// Load reads what Append has written.
func (r *Reserve) Load(from io.Reader) error {
	var head struct{ Capacity, Full, Total, Owners int64 }
	if err := binary.Read(from, binary.BigEndian, &head); err != nil {
		return err
	}
	*r = Reserve{Capacity: head.Capacity, Full: head.Full, total: head.Total}
	if head.Owners > 0 {
		r.bases = map[string]int64{}
	}
	for range head.Owners {
		var owner struct{ Base, Length int64 }
		if err := binary.Read(from, binary.BigEndian, &owner); err != nil {
			return err
		}
		if owner.Length < 1 || owner.Length > access.MaxSpacePath {
			return errDamaged
		}
		name := make([]byte, owner.Length)
		if _, err := io.ReadFull(from, name); err != nil {
			return err
		}
		r.bases[string(name)] = owner.Base
	}
	return nil
}
