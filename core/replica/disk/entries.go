package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Kind says what an entry of the log is for. The numbers are raft's.
type Kind byte

// The kinds of entries.
const (
	KindRecords = Kind(raft.LogCommand)
	KindNoop    = Kind(raft.LogNoop)          // the first of a term
	KindBarrier = Kind(raft.LogBarrier)       // a new leader waits until it is applied
	KindMembers = Kind(raft.LogConfiguration) // a new member list
)

// String gives the kind in one word.
func (k Kind) String() string {
	switch k {
	case KindRecords:
		return "records"
	case KindNoop:
		return "noop"
	case KindBarrier:
		return "barrier"
	case KindMembers:
		return "members"
	}
	return fmt.Sprintf("kind %d", byte(k))
}

// Stored is an entry as the log holds it. The last entries of a log may not be committed.
type Stored struct {
	Index, Term uint64
	Kind        Kind
	At          time.Time // the leader's clock when raft took the entry
	Data        []byte    // a batch of records, or raft's encoding of the members
}

func storedOf(e *raft.Log) Stored { return Stored{e.Index, e.Term, Kind(e.Type), e.AppendedAt, e.Data} }

// Entry gives the records as the state machine gets them: none when the entry is of another kind, and none when the batch
// was packed in another term.
func (s Stored) Entry() (batch.Entry, error) {
	e := batch.Entry{Index: s.Index, Term: s.Term}
	if s.Kind != KindRecords {
		return e, nil
	}
	term, ms, records, err := batch.Decode(nil, s.Data)
	if err != nil {
		return e, fmt.Errorf("entry %d: %w", s.Index, err)
	}
	if term == s.Term {
		e.Time, e.Records = ms, records
	}
	return e, nil
}

// Members gives the member list of an entry of KindMembers.
func (s Stored) Members() (members []cluster.Member, err error) {
	defer func() {
		if recover() != nil { // raft panics on data that it cannot decode
			err = fmt.Errorf("entry %d: the member list cannot be read", s.Index)
		}
	}()
	return cluster.Members(raft.DecodeConfiguration(s.Data)), nil
}

// storedHead is the length of what Append writes before the data: index, term, time in ns since 1970 or 0, 8 bytes each,
// big-endian; and the kind, 1 byte.
const storedHead = 25

// Append appends the entry to dst, in the format of backups.
func (s Stored) Append(dst []byte) []byte {
	var at int64
	if !s.At.IsZero() {
		at = s.At.UnixNano()
	}
	for _, v := range []uint64{s.Index, s.Term, uint64(at)} {
		dst = binary.BigEndian.AppendUint64(dst, v)
	}
	return append(append(dst, byte(s.Kind)), s.Data...)
}

// DecodeStored reads what Append wrote. The entry shares the bytes.
func DecodeStored(b []byte) (Stored, error) {
	if len(b) < storedHead {
		return Stored{}, errors.New("an entry is too short")
	}
	at := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	s := Stored{Index: at(0), Term: at(1), Kind: Kind(b[storedHead-1]), Data: b[storedHead:]}
	if ns := int64(at(2)); ns != 0 {
		s.At = time.Unix(0, ns)
	}
	return s, nil
}

// AppendFramed appends the length of the entry, 4 bytes big-endian, and the entry.
func AppendFramed(dst []byte, s Stored) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(storedHead+len(s.Data)))
	return s.Append(dst)
}

// DecodeFramed reads what AppendFramed wrote, and returns the bytes behind it.
func DecodeFramed(b []byte) (s Stored, rest []byte, err error) {
	if len(b) < 4 || uint64(len(b)-4) < uint64(binary.BigEndian.Uint32(b)) {
		return s, nil, errors.New("an entry is cut off")
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	s, err = DecodeStored(b[4:end:end])
	return s, b[end:], err
}
