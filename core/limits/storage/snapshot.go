package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
)

var errDamaged = errors.New("the reserve in the snapshot is damaged")

// maxName is above the length of every owner and user.
const maxName = 8 << 10

// Append appends the reserve as a snapshot has it: Capacity, Full, total, the bases of the owners, and if there are any,
// those of the users' leases. Numbers have 8 bytes and are big-endian.
func (r *Reserve) Append(dst []byte) []byte {
	dst = appendBases(appendNumbers(dst, r.Capacity, r.Full, r.total), r.bases)
	if r.bases == nil {
		return dst
	}
	return appendBases(dst, r.leaseBases)
}

// appendBases appends the number of bases; then each base, the length of its name, and the name.
func appendBases(dst []byte, bases map[string]int64) []byte {
	dst = appendNumbers(dst, int64(len(bases)))
	for _, name := range slices.Sorted(maps.Keys(bases)) {
		dst = append(appendNumbers(dst, bases[name], int64(len(name))), name...)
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
	var head struct{ Capacity, Full, Total int64 }
	err := binary.Read(from, binary.BigEndian, &head)
	if err != nil {
		return err
	}
	*r = Reserve{Capacity: head.Capacity, Full: head.Full, total: head.Total}
	r.bases, err = loadBases(from)
	if r.bases != nil {
		r.leaseBases, err = loadBases(from)
	}
	return err
}

// loadBases reads what appendBases has written, and returns nil for no bases.
func loadBases(from io.Reader) (map[string]int64, error) {
	var count int64
	err := binary.Read(from, binary.BigEndian, &count)
	if err != nil || count <= 0 {
		return nil, err
	}
	bases := map[string]int64{}
	for range count {
		var entry struct{ Base, Length int64 }
		if err := binary.Read(from, binary.BigEndian, &entry); err != nil {
			return nil, err
		}
		if entry.Length < 1 || entry.Length > maxName {
			return nil, errDamaged
		}
		name := make([]byte, entry.Length)
		if _, err := io.ReadFull(from, name); err != nil {
			return nil, err
		}
		bases[string(name)] = entry.Base
	}
	return bases, nil
}
