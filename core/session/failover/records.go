package failover

import (
	"bytes"
	"slices"

	"github.com/grove-coordination/grove/core/coretest/probe"
)

// records holds the records that a member has proposed and not applied, in their order. Sender.mu guards it.
//
// It recognizes a record by its bytes, which name the session and the number of a write, or the member and its request.
type records struct {
	list    []record // from head on: first those that the log may have, then the lost ones
	head    int
	lost    int
	doubted bool   // those that the log may have went to a route that is broken
	mark    []byte // follows them on the present route; nil: none does
}

type record struct {
	text      []byte
	abandoned <-chan struct{} // may be nil
}

func (r record) isAbandoned() bool {
	select {
	case <-r.abandoned:
		return true
	default:
		return false
	}
}

// sent returns the number of records that the log may have.
func (r *records) sent() int { return len(r.list) - r.head - r.lost }

// add appends a record that the log has taken. No record is lost or in doubt then.
func (r *records) add(text []byte, abandoned <-chan struct{}) {
	if r.head > len(r.list)/2 {
		r.list, r.head = slices.Delete(r.list, 0, r.head), 0
	}
	r.list = append(r.list, record{text, abandoned})
}

// applying removes the records of an entry. A route skips none, so only the oldest can be the next.
func (r *records) applying(entry [][]byte) {
	for _, text := range entry {
		switch {
		case r.sent() == 0:
			return
		case bytes.Equal(text, r.list[r.head].text):
			r.list[r.head] = record{}
			r.head++
		case r.mark != nil && bytes.Equal(text, r.mark):
			r.list, r.head = slices.DeleteFunc(r.list[r.head:], record.isAbandoned), 0
			r.lost = len(r.list)
		}
	}
}

// routeBroke puts the records in doubt that the log may have.
func (r *records) routeBroke() { r.doubted, r.mark = true, nil }

// recover proposes the mark while records are in doubt, and the lost ones afterwards. It reports whether the present route
// has all records. If the log is full, or this route broken too, a later call goes on.
func (r *records) recover(propose func([]byte) error, newMark func() []byte) bool {
	if r.doubted && r.sent() > 0 {
		if r.mark == nil {
			mark := newMark()
			err := propose(mark)
			if err == nil {
				r.mark = mark
			}
		}
		return false
	}
	r.doubted, r.mark = false, nil
	for ; r.lost > 0; r.lost-- {
		err := propose(r.list[len(r.list)-r.lost].text)
		if err != nil {
			return false
		}
		probe.Count(probe.ResentRecord)
	}
	return true
}
