package replica

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// Confirm passes a report to Machine.Report of the leader, unless it is empty. It returns nil when the leader has got the
// report, and no other node was elected before the call. It gives up after a few seconds.
//
// A leader of an earlier release confirms nothing. Confirm then only checks that it answers, and returns earlierRelease.
func (l *Log) Confirm(ctx context.Context, report []byte) (earlierRelease bool, err error) {
	if len(report) > MaxRecord {
		return false, ErrTooLarge
	}
	return l.reporter.confirm(ctx, report)
}

// IsRecent reports whether this node has applied everything that the leader had applied 3 s ago.
func (l *Log) IsRecent() bool { return l.reporter.isRecent() }

// confirmReport takes the report of a member on the leader, and waits until a majority has answered a heartbeat after it.
func (l *Log) confirmReport(ctx context.Context, from string, term uint64, report []byte) (peer.Confirmation, error) {
	p, received := l.proposer.Load(), time.Now()
	if p == nil || p.term != term || from != l.cfg.ID && !l.mayForward(from) {
		return peer.Confirmation{}, ErrNoLeader
	}
	if len(report) > 0 {
		l.machine.Report(from, slices.Clone(report))
	}
	ctx, cancel := context.WithTimeout(ctx, staleTimeout)
	defer cancel()
	l.transport.HeartbeatNow()
	for {
		changed := l.transport.Contacts.Changed()
		if l.isFollowedSince(term, received) {
			return peer.Confirmation{Applied: l.fsm.newest.Load(), Forwarded: p.bytesFrom(from)}, nil
		}
		select {
		case <-changed:
		case <-p.finished:
			return peer.Confirmation{}, ErrNoLeader
		case <-ctx.Done():
			return peer.Confirmation{}, ctx.Err()
		}
	}
}

// isFollowedSince reports whether a majority of the voters was still in a term of this leader at a time, or later.
func (l *Log) isFollowedSince(term uint64, since time.Time) bool {
	servers, inTerm := l.servers(), []string{l.cfg.ID}
	for _, m := range servers {
		if c := l.transport.Contacts.Of(m.ID); c.Term == term && !c.Sent.Before(since) {
			inTerm = append(inTerm, string(m.ID))
		}
	}
	return areMajority(servers, inTerm...) && l.raft.CurrentTerm() == term
}
