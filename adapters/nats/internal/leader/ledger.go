package leader

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// mark is a place in the change log.
type mark struct {
	Zxid  int64 `json:"zxid"`
	Index int   `json:"index"`
}

func markOf(at message.Position) mark {
	if at.EndsTransaction() {
		return mark{at.Zxid, math.MaxInt32}
	}
	return mark{at.Zxid, at.Index}
}

func (m mark) before(other mark) bool {
	return cmp.Or(cmp.Compare(m.Zxid, other.Zxid), cmp.Compare(m.Index, other.Index)) < 0
}

// covers reports whether a message would take back a subscriber that has come to m. A gap and its snapshot share one zxid.
func (m mark) covers(msg *message.Message) bool {
	if msg.IsChange() {
		return !m.before(markOf(msg.At))
	}
	return msg.At.Zxid < m.Zxid
}

// notes holds what one member knows of the messages that plain subscribers may have heard.
type notes struct {
	Sent  mark  `json:"sent"`
	Since int64 `json:"since"` // the member has forgotten what it noted before this time, in Unix milliseconds
}

// Ledger holds the notes of this member. It outlasts the restarts of the embedded server, and any goroutine may use it.
type Ledger struct {
	started time.Time // notes.Since with a reading of the monotonic clock

	mu    sync.Mutex // guards the fields below
	notes notes      // of the terms before the last
	term  string     // the id of the last term; "" before the first
	sent  mark       // its last note
}

// NewLedger returns the ledger of an adapter that starts now.
func NewLedger() *Ledger { return &Ledger{started: time.Now()} }

// NoteDirect records that plain subscribers have got the messages up to a position before there was a stream.
func (l *Ledger) NoteDirect(at message.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.notes.Sent.before(markOf(at)) {
		l.notes.Sent = markOf(at)
	}
}

// claim returns the notes, and makes the ledger refuse those of other terms.
func (l *Ledger) claim(term string) notes {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.notes.Sent.before(l.sent) {
		l.notes.Sent = l.sent
	}
	l.term, l.sent = term, mark{}
	now := time.Now()
	l.notes.Since = now.Add(l.started.Sub(now)).UnixMilli() // the clock may have been corrected since the start
	return l.notes
}

// note records that a term sends the messages up to a mark, in place of its earlier note. It returns false if another term
// has claimed the stream.
func (l *Ledger) note(term string, sent mark) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term != "" && l.term != term {
		return false
	}
	l.term, l.sent = term, sent
	return true
}
