package probe

import "sync/atomic"

// Path is a way in which an entry or a commit reaches a disk, a follower or the state.
type Path int

// The paths. Each shortcut of the replication has one, so that the simulation fails when it never takes the shortcut.
const (
	EarlyAppend Path = iota
	EarlyReply
	AppendStream
	CommitNotice
	IdleDelay
	StoredNotice
	StoredCommit
	HeartbeatReply
	ConfirmedReport
	ReadIndex
	EarlyApply
	CatchUp
	SnapshotInstall
	LeavingMember
	DirectWrite
	BufferedWrite
	GroupCommit
	ResentRecord
	Overlap

	Paths // the number of paths
)

var names = [Paths]string{
	EarlyAppend:     "early append",
	EarlyReply:      "reply to raft from an early append",
	AppendStream:    "append stream",
	CommitNotice:    "commit notice",
	IdleDelay:       "delay of a repeated message",
	StoredNotice:    "stored notice",
	StoredCommit:    "commit by a stored notice",
	HeartbeatReply:  "reply to a heartbeat beside raft",
	ConfirmedReport: "confirmed report of sessions",
	ReadIndex:       "read index",
	EarlyApply:      "early apply at a follower",
	CatchUp:         "raft's own catch-up",
	SnapshotInstall: "snapshot install",
	LeavingMember:   "entries for a removed member",
	DirectWrite:     "direct log write",
	BufferedWrite:   "buffered log write",
	GroupCommit:     "entry held for more records",
	ResentRecord:    "record proposed again after a broken route",
	Overlap:         "entry behind an uncommitted entry",
}

// String returns the name of the path.
func (p Path) String() string { return names[p] }

// Counts says how often each path was taken.
type Counts [Paths]atomic.Int64

var counts atomic.Pointer[Counts] // nil: nobody counts

// StartCounting returns new counts, to which all nodes of the process add from now on.
func StartCounting() *Counts {
	c := new(Counts)
	counts.Store(c)
	return c
}

// Count notes that a node has taken a path.
func Count(p Path) {
	if c := counts.Load(); c != nil {
		c[p].Add(1)
	}
}
