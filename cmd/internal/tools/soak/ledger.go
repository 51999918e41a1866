package soak

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
)

// write identifies what a transaction of the load has changed.
type write struct {
	path    string
	version int64
}

// span holds the zxids of a gap: those after from, through to.
type span struct{ from, to int64 }

func (s span) has(zxid int64) bool { return s.from < zxid && zxid <= s.to }

// ledger matches acknowledged writes with the messages of a consumer, by zxid. Either may come first, and messages may come
// again and in any order. It keeps only what has no match yet. Any number of goroutines may use it.
type ledger struct {
	mu       sync.Mutex      // guards what follows
	awaited  map[int64]write // acknowledged, and not received
	received map[int64]write // received, and not acknowledged or received again
	gaps     []span
	counts   LoadSummary // Missed counts only the messages that differ from their write
}

func newLedger() *ledger {
	return &ledger{awaited: make(map[int64]write), received: make(map[int64]write)}
}

// acknowledged records a write that a server has acknowledged.
func (l *ledger) acknowledged(zxid int64, w write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts.Writes++
	switch got, ok := l.received[zxid]; {
	case ok:
		delete(l.received, zxid)
		l.compare(zxid, w, got)
	case slices.ContainsFunc(l.gaps, func(s span) bool { return s.has(zxid) }):
		l.counts.InGaps++
	default:
		l.awaited[zxid] = w
	}
}

// hasWrites reports whether a server has acknowledged a write.
func (l *ledger) hasWrites() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts.Writes > 0
}

// see records a message. A message with unreadable headers matches no write.
func (l *ledger) see(header nats.Header) {
	number := func(key string) int64 {
		n, _ := strconv.ParseInt(header.Get(key), 10, 64)
		return n
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if header.Get("Grove-Kind") == "gap" {
		l.addGap(span{number("Grove-Gap-From"), number("Grove-Gap-To")})
		return
	}
	zxid, got := number("Grove-Zxid"), write{header.Get("Grove-Path"), number("Grove-Version")}
	if w, ok := l.awaited[zxid]; ok {
		delete(l.awaited, zxid)
		l.compare(zxid, w, got)
	} else {
		l.received[zxid] = got
	}
}

// addGap stops waiting for the writes in a gap. The caller holds mu.
func (l *ledger) addGap(gap span) {
	if slices.Contains(l.gaps, gap) {
		return
	}
	l.gaps = append(l.gaps, gap)
	before := len(l.awaited)
	maps.DeleteFunc(l.awaited, func(zxid int64, _ write) bool { return gap.has(zxid) })
	l.counts.InGaps += int64(before - len(l.awaited))
}

// compare counts a write as missed if its message describes another change. The caller holds mu.
func (l *ledger) compare(zxid int64, want, got write) {
	if got != want {
		l.counts.Missed++
		l.counts.Example = fmt.Sprintf("zxid %#x wrote version %d of %s, and its message has version %d of %s",
			zxid, want.version, want.path, got.version, got.path)
	}
}

// backlog returns how many acknowledged writes the consumer has not received.
func (l *ledger) backlog() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.awaited)
}

// summary returns the counts. The writes that are still awaited count as missed.
func (l *ledger) summary() LoadSummary {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.counts
	s.Gaps = int64(len(l.gaps))
	if len(l.awaited) > 0 {
		first := slices.Min(slices.Collect(maps.Keys(l.awaited)))
		s.Missed += int64(len(l.awaited))
		s.Example = fmt.Sprintf("zxid %#x, version %d of %s, has no message", first, l.awaited[first].version, l.awaited[first].path)
	}
	return s
}
