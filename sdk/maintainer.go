package sdk

import (
	"context"
	"time"
)

// Maintainer is a Host that serves a frontend whose protocol has requests for operators.
type Maintainer interface {
	// Measure returns the measurements of this member. It needs no leader.
	Measure(ctx context.Context) (Measures, error)

	// LeaseTTLs returns the time to live of each lease in milliseconds, by id, as this member knows them. It needs no leader.
	LeaseTTLs(ctx context.Context) (map[int64]int64, error)

	// KeyUsers returns the users and roles of a root with the hashes of their passwords, as the requests of package access that
	// make them, in JSON. Unless they are enabled and the identities may manage them, it returns only a space for a root
	// that is closed. It needs no leader.
	KeyUsers(ctx context.Context, root KeyRoot, who []Identity) ([][]byte, error)

	// MoveLeader makes this member hand the leadership to another voter, and returns when that one leads. The frontend decides
	// who may ask; the audit log names the operator. The error wraps ErrNotServing if this member does not lead, and
	// CodeBadArguments if the other is no voter.
	MoveLeader(ctx context.Context, by Operator, member string) error
}

// Measures is what a member has measured since it started, and the present state of its log.
type Measures struct {
	Committed, Applied uint64 // indexes of log entries; an entry can have many writes
	LeaderChanges      uint64 // the terms in which this member has known a leader
	Pending            uint64 // writes of this member's clients that are on their way through the log
	Lost               uint64 // those that found no leader, or lost it on the way

	Room    int64 // bytes that the data may grow until the memory or the disk is short; -1 if that is not known
	Differs bool  // the data differs from that of the other members, so this one does not serve
	PeerTLS bool  // the members talk by TLS

	Syncs, Snapshots Histogram // of the log to the disk; the writing of a snapshot
	Peers            []PeerMeasures
}

// PeerMeasures describes the traffic with another member.
type PeerMeasures struct {
	ID             string
	Sent, Received uint64    // bytes
	Failures       uint64    // connections that could not be opened or written
	RoundTrips     Histogram // of heartbeats, which only a leader sends
}

// Histogram counts durations.
type Histogram struct {
	Bounds []time.Duration // ascending
	Counts []uint64        // for each bound, the durations up to it; then all durations
	Sum    time.Duration
}
