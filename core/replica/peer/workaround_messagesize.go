package peer

import "github.com/hashicorp/raft"

// Workaround: raft limits its AppendEntries messages by the number of entries and not by their size, and has one or two
// messages on their way. Entries of Grove have between a few bytes and half a megabyte, as a rule, so no number fits. A
// message of 64 large entries has 32 MB, and blocks a slow line for minutes. Messages of 64 small entries carry 640 entries
// a second to a follower that is 200 ms away, and the leader makes thousands.
//
// Without it a distant follower, or a follower behind a line of 1 MB/s, can stay behind forever. No issue of hashicorp/raft
// is known. Delete this file when raft limits a message by its size.
//
// Raft looks at a message after it was sent, and continues with the entry behind its last entry.

// maxMessage is the size of the data in a message, unless a single entry has more.
const maxMessage = 2 << 20

// entryOverhead is about what an entry takes in memory besides its data. With it, a limit of bytes also limits the entries.
const entryOverhead = 128

// limitMessage leaves out the last entries of a message that is too large.
func limitMessage(req *raft.AppendEntriesRequest) {
	size := 0
	for i, entry := range req.Entries {
		if size += len(entry.Data); size > maxMessage && i > 0 {
			req.Entries = req.Entries[:i]
			return
		}
	}
}

// fillMessage adds the following entries of the log to a message that has room for them. The follower must be known to have
// the entry before the message: while raft searches for that entry, the follower refuses one message after the other.
func (t *Transport) fillMessage(req *raft.AppendEntriesRequest) {
	l := t.local.Load()
	if l == nil || len(req.Entries) == 0 {
		return
	}
	filled, size := req.Entries, dataSize(req.Entries)
	for next, last := endOf(filled).index+1, l.LastIndex(); next <= last && size < maxMessage; next++ {
		entry := new(raft.Log)
		if l.log.GetLog(next, entry) != nil {
			break // raft meets the error with its next message
		}
		size += len(entry.Data) + entryOverhead
		if size <= maxMessage {
			filled = append(filled, entry)
		}
	}
	if t.laterTerm(req.Term) == 0 { // or the added entries may be those of another leader
		req.Entries = filled
	}
}
