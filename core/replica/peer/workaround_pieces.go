package peer

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/base/bulk"
)

// Workaround: the decoder of raft's messages enlarges the buffer for an entry by 256 KiB at a time, and copies it each time.
// For 64 MiB it copies 8 GiB. So a large entry travels in pieces, each of which looks like an entry with the same index.
//
// Without it a follower misses heartbeats while it decodes, and again with each new leader. No issue of hashicorp/raft is
// known. Delete this file when go-msgpack doubles its buffer.

const (
	pieceSize = 256 << 10
	pieceType = raft.LogType(255) // of each piece but the last, which has the type and the checksum of the entry
)

// inPieces returns a message in which the large entries are cut. It leaves alone those that fit an append stream.
func inPieces(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	isLarge := func(e *raft.Log) bool { return len(e.Data) > maxStreamed }
	if !slices.ContainsFunc(req.Entries, isLarge) {
		return req
	}
	cut := *req
	cut.Entries = nil
	for _, e := range req.Entries {
		last := *e
		for ; isLarge(e) && len(last.Data) > pieceSize; last.Data = last.Data[pieceSize:] {
			cut.Entries = append(cut.Entries, &raft.Log{Index: e.Index, Term: e.Term, Type: pieceType, Data: last.Data[:pieceSize]})
		}
		cut.Entries = append(cut.Entries, &last)
	}
	return &cut
}

// joinPieces reverses inPieces in a message that has arrived.
func joinPieces(req *raft.AppendEntriesRequest) {
	var pieces [][]byte
	req.Entries = slices.DeleteFunc(req.Entries, func(e *raft.Log) bool {
		if e.Type == pieceType {
			pieces = append(pieces, e.Data)
		} else if pieces != nil {
			e.Data, pieces = join(append(pieces, e.Data)), nil
		}
		return e.Type == pieceType
	})
}

func join(pieces [][]byte) []byte {
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	joined := bulk.Grow(nil, size)
	for _, piece := range pieces {
		joined = append(joined, piece...)
	}
	return joined
}
