package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// An append stream carries the early appends and commit notices of one term to one follower. Numbers have 8 bytes unless
// stated otherwise, and are big endian. The leader sends:
//
//	hello     as on a forwarding stream, with the leader's id; length of the leader's address, 1 byte; the address
//	messages  index and term of the entry before; commit index; length of the entries, 4 bytes; the entries, as
//	          disk.AppendFramed writes them. A message without entries is a commit notice. Two high bits of
//	          the length are flags: flagStored, flagSums
//
// The follower does not reply to notices, and may reply to several other messages at once:
//
//	ack       index and term of the last entry; the follower's term; 1 byte of flags: ackStored, ackExtended, ackSums
const (
	messageHead = 3*8 + 4
	ackSize     = 3*8 + 1
)

// Followers up to release 0.7.0 also set the flag 2, to allow a delay of commit notices. This leader ignores it.
const (
	ackStored   = 1 // the entries are on the follower's disk
	ackExtended = 4 // the follower knows the flags of a message; the leader sets none before it has read this
	ackSums     = 8 // the follower knows flagSums too
)

const (
	flagStored = 1 << 30 // the message has no entries and is a stored notice, see stored_notices.go
	flagSums   = 1 << 29 // each entry is followed by its checksum (package entrysum)
)

// maxStreamed is the length of the entries of one message at most. The leader leaves entries with more than
// batch.MaxRecord bytes of data to raft.
const maxStreamed = batch.MaxRecord + 1<<20

var errMessage = errors.New("append stream: damaged message")

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// number is the i-th number in b.
func number(b []byte, i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }

func appendEntry(dst []byte, e *raft.Log) []byte {
	return disk.AppendFramed(dst, disk.Stored{Index: e.Index, Term: e.Term, Kind: disk.Kind(e.Type), At: e.AppendedAt, Data: e.Data})
}

func entryOf(s disk.Stored, sum []byte) *raft.Log {
	return &raft.Log{Index: s.Index, Term: s.Term, Type: raft.LogType(s.Kind), AppendedAt: s.At, Data: s.Data, Extensions: sum}
}

func appendMessage(dst []byte, req *raft.AppendEntriesRequest, withSums bool) []byte {
	dst = append(appendNumbers(dst, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex), 0, 0, 0, 0)
	start := len(dst)
	for _, e := range req.Entries {
		dst = appendEntry(dst, e)
		if withSums {
			dst = append(dst, e.Extensions...)
		}
	}
	length := uint32(len(dst) - start)
	if withSums && length > 0 {
		length |= flagSums
	}
	if hasMark(req, storedMark) {
		length |= flagStored
	}
	binary.BigEndian.PutUint32(dst[start-4:], length)
	return dst
}

// readMessage reads the next message of the leader that the header names.
func readMessage(from *frameReader, header raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, error) {
	if err := from.fill(messageHead); err != nil {
		return nil, err
	}
	req := &header
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = number(from.buf, 0), number(from.buf, 1), number(from.buf, 2)
	length := binary.BigEndian.Uint32(from.buf[messageHead-4:])
	if length == flagStored {
		return mark(req, storedMark), nil
	}
	sumSize := 0
	if length&flagSums != 0 {
		length, sumSize = length-flagSums, entrysum.Size
	}
	if length > maxStreamed {
		return nil, errMessage
	}
	if err := from.fill(int(length)); err != nil {
		return nil, err
	}
	for data := slices.Clone(from.buf); len(data) > 0; {
		e, rest, err := disk.DecodeFramed(data)
		if err != nil || len(rest) < sumSize || e.Term != req.Term || e.Index != req.PrevLogEntry+1+uint64(len(req.Entries)) {
			return nil, errMessage
		}
		req.Entries = append(req.Entries, entryOf(e, rest[:sumSize:sumSize]))
		data = rest[sumSize:]
	}
	if err := entrysum.Receive(req.Entries); err != nil {
		return nil, fmt.Errorf("%w: %w", errMessage, err)
	}
	return req, nil
}

func appendAck(dst []byte, a ack) []byte {
	var flags byte
	if a.success {
		flags |= ackStored
	}
	if a.extended {
		flags |= ackExtended
	}
	if a.sums {
		flags |= ackSums
	}
	return append(appendNumbers(dst, a.end.index, a.end.term, a.term), flags)
}

func readAck(from io.Reader) (ack, error) {
	b := make([]byte, ackSize)
	_, err := io.ReadFull(from, b)
	flags := b[ackSize-1]
	return ack{
		end: position{number(b, 0), number(b, 1)}, term: number(b, 2),
		success: flags&ackStored != 0, extended: flags&ackExtended != 0, sums: flags&ackSums != 0,
	}, err
}
