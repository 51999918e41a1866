package zookeeper

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// tally sums up packets and how long requests took: from when they were read off the socket until their reply was
// encoded.
type tally struct {
	received, sent int64 // packets; an event is one
	replies        int64
	took           time.Duration // all of them together
	least, most    time.Duration
	reads          int64 // replies to requests that write nothing
	readsTook      time.Duration
}

func (t *tally) reply(took time.Duration) {
	if t.replies == 0 || took < t.least {
		t.least = took
	}
	t.replies++
	t.took += took
	t.most = max(t.most, took)
}

// add takes in what another has counted.
func (t *tally) add(other *tally) {
	if other.replies > 0 && (t.replies == 0 || other.least < t.least) {
		t.least = other.least
	}
	t.received += other.received
	t.sent += other.sent
	t.replies += other.replies
	t.took += other.took
	t.reads += other.reads
	t.readsTook += other.readsTook
	t.most = max(t.most, other.most)
}

// mean is in milliseconds.
func (t *tally) mean() float64 {
	if t.replies == 0 {
		return 0
	}
	return float64(t.took.Microseconds()) / float64(t.replies) / 1000
}

// longest is in milliseconds, rounded up, so that it is never less than the mean.
func (t *tally) longest() int64 { return (t.most + time.Millisecond - 1).Milliseconds() }

// connStats counts what one connection has received and sent. The reader and the outlet of the connection update it, once
// for each batch. The answers to four-letter words read it.
type connStats struct {
	since time.Time // of the connection

	bytesIn, bytesOut atomic.Int64

	mu      sync.Mutex      // guards all below; nothing else is locked with it held
	session sdk.SessionInfo // zero before the handshake
	waiting int64           // requests that are not answered
	heard   uint64          // clock of the last request
	own     tally           // since crst
	all     tally           // since srst
	last    reply
}

// reply is the last one a connection was sent.
type reply struct {
	op   sdk.OpKind
	xid  int32
	zxid int64
	at   time.Time
	took time.Duration
}

func (s *connStats) open(info sdk.SessionInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session = info
}

// info is the session, zero before the handshake.
func (s *connStats) info() sdk.SessionInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.session
}

// arrived counts requests, which came at a time of clock.
func (s *connStats) arrived(n int, clock uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard = clock
	s.waiting += int64(n)
	s.own.received += int64(n)
	s.all.received += int64(n)
}

// silent is how long ago the client sent its last request.
func (s *connStats) silent(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.clock(now)-s.heard) * time.Microsecond
}

// left counts replies and events, and returns how long the replies took.
func (s *connStats) left(messages []sdk.Message) (out delays) {
	now := time.Now()
	clock := s.clock(now)
	batch := tally{sent: int64(len(messages))}
	var last *sdk.Message
	for i := range messages {
		if m := &messages[i]; m.Event == nil {
			last, out.last = m, since(m.Cookie, clock)
			batch.reply(out.last)
			if m.Kind.Writes() {
				out.writes.add(out.last)
			} else {
				out.reads.add(out.last)
			}
		}
	}
	batch.reads, batch.readsTook = int64(out.reads.requests), out.reads.together
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting -= batch.replies
	s.own.add(&batch)
	s.all.add(&batch)
	if last != nil {
		s.last = reply{op: last.Kind, xid: int32(uint32(last.Cookie)), zxid: last.Zxid, at: now, took: out.last}
	}
	return out
}

// unanswered is how many requests wait for their replies.
func (s *connStats) unanswered() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, s.waiting) // a reply may be counted before its request is
}

// forget sets back what the connection did, or what it did for the server.
func (s *connStats) forget(own bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own {
		s.own, s.last = tally{}, reply{}
	} else {
		s.all = tally{}
	}
}

// sumUp adds what the connection did since srst.
func (s *connStats) sumUp(into *tally) {
	s.mu.Lock()
	defer s.mu.Unlock()
	into.add(&s.all)
}

// clock is the time as cookies hold it.
func (s *connStats) clock(now time.Time) uint64 { return uint64(now.Sub(s.since).Microseconds()) }
