package revisions

import (
	"cmp"
	"encoding/binary"
	"iter"
	"sort"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/sdk"
)

// position is a place between two events: after all of a revision, and after the first part of the next one.
type position struct{ revision, part int64 }

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.revision, q.revision), cmp.Compare(p.part, q.part))
}

func (p position) before(q position) bool { return p.compare(q) < 0 }

// roundUp returns the first revision that does not end before the position.
func (p position) roundUp() int64 { return p.revision + min(p.part, 1) }

// event is one change of a key. A value without Writes does not exist.
type event struct {
	at            position // before it
	after, before sdk.Key
	deferred      bool // the data of after is only the checksum of the value; see deferred.go
}

func (e *event) revision() int64 { return e.at.revision + 1 }

// markEvery is the number of bytes between two marks of a page.
const markEvery = 4 << 10

// page holds the encoded events of a block. It is only appended to, so a copy of it stays valid.
type page struct {
	content []byte
	marks   []mark // where a reader can begin

	successors []successor // the events whose previous value is so large that an earlier event may have deferred it
}

type mark struct {
	at     position
	offset int
}

// add appends the event at a position. With deferred, it leaves out the new value.
func (p *page) add(at position, e *sdk.KeyEvent, deferred bool) {
	after := e.Key
	if deferred {
		after.Modified, after.Data = 0, checksumOf(after.Data)
	}
	p.mark(at, len(p.content))
	p.noteSuccessor(at, e.Key.Key, e.Previous)
	b := binary.AppendUvarint(p.content, uint64(at.revision+1))
	b = append(binary.AppendUvarint(b, uint64(len(e.Key.Key))), e.Key.Key...)
	p.content = appendValue(appendValue(b, &after), e.Previous)
}

func (p *page) mark(at position, offset int) {
	if len(p.marks) == 0 || offset >= p.marks[len(p.marks)-1].offset+markEvery {
		p.marks = append(p.marks, mark{at, offset})
	}
}

func appendValue(b []byte, k *sdk.Key) []byte {
	if k == nil || k.Writes == 0 {
		return append(b, 0)
	}
	for _, n := range [...]int64{k.Writes, k.Created, k.Modified, k.Lease, int64(len(k.Data))} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return bulk.Append(b, k.Data)
}

// newPage checks the content of a block that begins at a position, and returns it as a page.
func newPage(content []byte, after position) (*page, error) {
	p, d := &page{content: content}, decoder{varint.NewReader(content), after}
	for e := new(event); len(d.Rest()) > 0; {
		offset := len(content) - len(d.Rest())
		d.event(e)
		if d.Err() != nil {
			return nil, blockfiles.ErrFormat
		}
		p.mark(e.at, offset)
		p.noteSuccessor(e.at, e.after.Key, &e.before)
	}
	return p, nil
}

// events yields the events from a position on. It reuses the event, whose keys and data share the content.
func (p page) events(from position) iter.Seq[*event] {
	return func(yield func(*event) bool) {
		if len(p.marks) == 0 {
			return
		}
		start := p.marks[max(sort.Search(len(p.marks), func(i int) bool { return from.before(p.marks[i].at) })-1, 0)]
		d := decoder{varint.NewReader(p.content[start.offset:]), start.at}
		for e := new(event); len(d.Rest()) > 0; {
			d.event(e)
			if !e.at.before(from) && !yield(e) {
				return
			}
		}
	}
}

// decoder reads events.
type decoder struct {
	varint.Reader
	at position // after the last event
}

func (d *decoder) event(e *event) {
	if previous := d.number() - 1; previous != d.at.revision {
		if previous < d.at.revision {
			d.Fail("the revisions do not ascend")
		}
		d.at = position{previous, 0}
	}
	e.at = d.at
	d.at.part++
	key := d.Text()
	d.value(key, &e.after)
	d.value(key, &e.before)
	e.deferred = e.after.Writes != 0 && e.after.Modified == 0
	e.after.Modified = e.revision() // also of a delete
}

func (d *decoder) value(key string, k *sdk.Key) {
	*k = sdk.Key{Key: key}
	k.Writes = d.number()
	if k.Writes != 0 {
		k.Created, k.Modified, k.Lease, k.Data = d.number(), d.number(), d.number(), d.Bytes()
	}
}

func (d *decoder) number() int64 { return int64(d.Uvarint()) }
