package nats

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// mark identifies a message of Grove in any stream, whatever its sequence number is there.
type mark struct {
	zxid, index int64
	subject     string
}

// markOf returns the mark of a message. It reports false for a message of another program.
func markOf(subject string, header nats.Header) (mark, bool) {
	zxid, err := strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64)
	index, _ := strconv.ParseInt(header.Get("Grove-Idx"), 10, 64) // 0 if it is missing
	return mark{zxid, index, subject}, err == nil
}

// search says what a place does with the first messages of a new consumer.
type search int

const (
	found     search = iota // they are new
	probing                 // the first one must be the last that was read
	searching               // those up to the last that was read are skipped, and that one must be among them
	skipping                // those up to its zxid are skipped
)

// place is how far a reader has come in a stream. It does not trust sequence numbers, because a stream can be replaced,
// refilled, cut or renumbered while the reader has no consumer. A new consumer must deliver the last message again.
type place struct {
	warn func(gap string) // says which changes may be missing

	last     mark   // of the last message that was read
	sequence uint64 // of that message; 0: there is none
	search   search

	created time.Time // of the stream
	origin  uint64    // the number at which it has begun; 0 means 1
	passed  uint64    // the consumer has delivered or left out all messages up to this number
	leftOut uint64    // the first number that it has left out since checkDropped; 0: none
}

// begin returns the sequence number at which a new consumer starts. Info is nil if the user may not ask for it.
func (p *place) begin(info *jetstream.StreamInfo) uint64 {
	same := info != nil && info.Created.Equal(p.created) && info.State.LastSeq >= p.passed
	if info != nil && !same {
		p.created, p.passed, p.leftOut = info.Created, max(info.State.FirstSeq, 1)-1, 0
		p.origin = info.Config.FirstSeq
		if p.search == skipping {
			p.search = searching
		}
	}
	switch {
	case p.sequence == 0:
	case same && p.sequence < info.State.FirstSeq: // checkDropped knows whether unread messages were dropped too
		if p.search == found || p.search == probing {
			p.search = found // all that is left is newer, also the nodes of a snapshot that have the same zxid
		} else {
			p.search = skipping
		}
	case p.search == found || p.search == probing:
		p.search = probing
		return p.sequence
	}
	return 1
}

// admit reports whether a message is new. With restart, the reader needs another consumer.
func (p *place) admit(sequence uint64, subject string, header nats.Header) (isNew, restart bool) {
	m, ours := markOf(subject, header)
	if p.search == probing && m != p.last {
		p.search = searching
		return false, true
	}
	if p.search == probing || p.search == searching {
		p.passed = max(p.passed, sequence)
	}
	p.pass(sequence - 1)
	p.passed = max(p.passed, sequence)
	switch {
	case p.search == found:
	case m == p.last:
		p.sequence, p.search = sequence, found
		return false, false
	case !ours || m.zxid < p.last.zxid || m.zxid == p.last.zxid && m.index <= p.last.index && header.Get("Grove-Kind") != "gap":
		return false, false
	default:
		p.giveUp()
		p.search = found
	}
	if ours {
		p.last, p.sequence = m, sequence
	}
	return true, false
}

// reachEnd notes that the consumer has no more messages in a stream that ends with a sequence number. It reports whether the
// reader needs another consumer.
func (p *place) reachEnd(end uint64) (restart bool) {
	if p.search == probing {
		p.search = searching
		return true
	}
	p.giveUp()
	p.pass(end)
	return false
}

// giveUp ends a search that has not found the last message.
func (p *place) giveUp() {
	if p.search == searching {
		p.warn(fmt.Sprintf("the stream was replaced or cut, and lacks the last message that was read: changes may be missing, "+
			"or undone by a restore; reading goes on after zxid %d", p.last.zxid))
		p.search = skipping
	}
}

// pass notes that the consumer has left out all further messages up to a sequence number.
func (p *place) pass(sequence uint64) {
	if sequence > p.passed {
		p.leftOut, p.passed = cmp.Or(p.leftOut, p.passed+1), sequence
	}
}

// checkDropped warns if the consumer may have left out messages because they were gone, and not because of its filter.
func (p *place) checkDropped(first uint64) {
	if p.leftOut != 0 && p.leftOut < first {
		p.warn(fmt.Sprintf("the stream has dropped its first %d messages, some of them unread", first-max(p.origin, 1)))
	}
	p.leftOut = 0
}
