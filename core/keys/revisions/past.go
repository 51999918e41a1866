package revisions

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	maxPastData  = 2 << 20 // the data that a past keeps; it finds the rest in the blocks again
	undoOverhead = 160     // about the bytes of an undo beside its key and data

	// maxRescanned is the number of blocks that each page of a list may read again. Even a complete index leaves two: the
	// one with the revision, and the open one.
	maxRescanned = 4

	// The limits of the pasts that wait for the next page of a list. The newest is kept whatever its size.
	maxPasts     = 32
	maxPastBytes = 16 << 20
	maxPastAge   = 10 * time.Second
)

// undo is what a key was before its first event after a revision. Without Writes it did not exist.
type undo struct {
	sdk.Key
	at     position // of that event
	exists bool     // where the scan is
}

// unloaded marks data that a past has not kept.
var unloaded = make([]byte, 0, 1)

func isUnloaded(data []byte) bool { return cap(data) == 1 && &data[:1][0] == &unloaded[:1][0] }

// past has the keys of a span that have changed since a revision, as they were then. One reader uses it at a time.
type past struct {
	scan
	revision int64
	span     sdk.KeySpan
	allData  bool // it ignores maxPastData
	undos    btree.Map[string, *undo]

	spoiled bool // it has taken only a part of a summary

	// A past that outgrows its room keeps only the first keys. So does one that crosses summaries with more than it needs.
	wanted int    // the undos that its reader is likely to need
	cut    string // it has no undos from this key on; "" if it has all
	beyond int64  // how many more keys there were from cut on than where the scan is

	data, bytes int // that the undos keep, and take in all
	used        time.Time

	meter    *budget.Meter // of its reader; may be nil
	reserved int           // bytes
}

// reserve reports whether the reader has memory for the past with one more undo.
func (p *past) reserve(next *sdk.Key) bool {
	more := max(p.bytes+undoOverhead+len(next.Key)+len(next.Data)-p.reserved, 0)
	p.reserved += more
	return p.meter.Add(more) == nil
}

// pastRoom returns the bytes that one past may take.
func (k *Archive) pastRoom() int {
	if k.cfg.Capacity <= 0 {
		return math.MaxInt / 4
	}
	return int(min(k.cfg.Capacity/4, math.MaxInt/4))
}

// want makes the past keep some more undos than it has. It ignores a number that is a large part of the room, so that short
// pasts do not use up the room of a reading.
func (p *past) want(more int) {
	p.wanted = math.MaxInt
	if more <= p.archive.pastRoom()/undoOverhead/8 {
		p.wanted = p.undos.Len() + more
	}
}

// covers reports whether the past can count the keys of a span, and has the first of them.
func (p *past) covers(span sdk.KeySpan) bool {
	if p.span.Single() || span.Single() {
		return p.span == span
	}
	if p.cut != "" && (span.End != p.span.End || span.Start >= p.cut) {
		return false
	}
	return p.span.Start <= span.Start && (p.span.End == noEnd || span.End != noEnd && span.End <= p.span.End)
}

var noEnd = sdk.KeyPrefix("").End

// advance brings the past to a revision, by summaries where it can; see scan.run. For a single key, only the first change
// counts.
func (p *past) advance(ctx context.Context, until int64) (err error) {
	if p.spoiled {
		return errGap
	}
	if !p.reserve(new(sdk.Key)) { // another reader may have filled it
		return p.meter.Err()
	}
	end := position{until, 0}
	if p.wanted < math.MaxInt && !p.allData && !p.span.Single() && p.readsMoreThan(maxRescanned, end) {
		p.wanted = math.MaxInt
	}
	for err == nil && p.at.before(end) && !p.settled() {
		var s *summary
		stop, most := end, math.MaxInt
		if !p.allData { // a summary has no data
			s, stop = p.step(end)
		}
		if s != nil || stop != end { // else the next page would have to read the same blocks again
			most = p.wanted
		}
		if s != nil {
			err = p.cross(ctx, s, most)
			continue
		}
		err = p.runTo(ctx, stop, func(e *event) bool {
			if p.span.Has(e.after.Key) {
				if !p.reserve(&e.before) {
					return false
				}
				p.note(changeOf(e), most)
			}
			return !p.settled()
		})
		err = cmp.Or(err, p.meter.Err())
	}
	if err == nil {
		p.wanted = math.MaxInt // the cut stays, so the past that begins there fits the next attempt too
	}
	return err
}

// cross takes the changes of a summary up to the cut, and only counts the others.
func (p *past) cross(ctx context.Context, s *summary, most int) error {
	if ctx == nil {
		return errOnDisk
	}
	k := p.archive
	if err := k.folder.BeginRead(ctx); err != nil {
		return err
	}
	defer k.folder.EndRead()
	c := k.seek(s, p.span.Start)
	for ; !c.done && p.span.Has(c.before.Key) && !p.isBeyond(c.before.Key); c.next() {
		found := c.change
		if found.before.Writes > 0 {
			found.before.Data = unloaded
		}
		if !p.reserve(&found.before) {
			p.spoiled = true
			return p.meter.Err()
		}
		p.note(found, most)
	}
	if !c.done && p.span.Has(c.before.Key) {
		p.beyond += c.passed
		if p.span.End == noEnd {
			c.passed = s.growth
		} else {
			c = k.seek(s, p.span.End)
		}
		p.beyond -= c.passed
	}
	if c.err != nil {
		p.spoiled = true
		return k.noteUnreadable(p.history, s, c.err)
	}
	p.at = s.last
	return nil
}

func (p *past) isBeyond(key string) bool { return p.cut != "" && key >= p.cut }

// note takes the next change of a key of the span, and keeps at most some undos.
func (p *past) note(c change, most int) {
	if p.isBeyond(c.before.Key) {
		p.beyond -= c.growth()
		return
	}
	u, known := p.undos.Get(c.before.Key)
	if !known {
		u = p.add(&c)
	}
	u.exists = c.exists
	p.shrink(most)
}

// shrink drops the last undos while the past exceeds its room, or has more than some.
func (p *past) shrink(most int) {
	for (p.bytes > p.archive.pastRoom() || p.undos.Len() > most) && p.undos.Len() > 1 {
		key, u, _ := p.undos.PopMax()
		p.cut, p.beyond = key, p.beyond+min(u.Writes, 1)
		if u.exists {
			p.beyond--
		}
		p.data, p.bytes = p.data-len(u.Data), p.bytes-undoOverhead-len(key)-len(u.Data)
	}
}

func (p *past) settled() bool { return p.span.Single() && p.undos.Len() > 0 }

func (p *past) add(c *change) *undo {
	u := &undo{Key: c.before, at: c.at}
	u.Key.Key = strings.Clone(u.Key.Key)
	if !isUnloaded(u.Data) && (p.allData || p.span.Single() || p.data+len(u.Data) <= maxPastData) {
		u.Data = bytes.Clone(u.Data) // the original would keep its page alive
	} else {
		u.Data = unloaded
	}
	p.data, p.bytes = p.data+len(u.Data), p.bytes+undoOverhead+len(u.Key.Key)+len(u.Data)
	p.undos.Set(u.Key.Key, u)
	return u
}

// count returns the number of keys that a span had. The past has been advanced to exactly the revision of newest.
func (p *past) count(newest keys.View, span sdk.KeySpan) int64 {
	n := newest.Count(span) + p.beyond
	p.undos.Ascend(span.Start, func(key string, u *undo) bool {
		if !span.Has(key) {
			return false
		}
		if n += min(u.Writes, 1); u.exists {
			n--
		}
		return true
	})
	return n
}

// ascend yields the keys that a span had before the cut, and reports whether yield wants more.
func (p *past) ascend(newest keys.View, span sdk.KeySpan, yield func(sdk.Key) bool) bool {
	if p.cut != "" {
		span.End = p.cut
	}
	undos, wanted := p.undos.Iter(), true
	more := undos.Seek(span.Start)
	// yieldUpTo yields the undos up to a key, or with "" the rest. It reports whether that key has one.
	yieldUpTo := func(key string) (changed bool) {
		for ; wanted && more && span.Has(undos.Key()) && (key == "" || undos.Key() <= key); more = undos.Next() {
			u := undos.Value()
			changed, wanted = u.Key.Key == key, u.Writes == 0 || yield(u.Key)
		}
		return changed
	}
	newest.Ascend(span, func(key sdk.Key) bool {
		if !yieldUpTo(key.Key) && wanted {
			wanted = yield(key)
		}
		return wanted
	})
	yieldUpTo("")
	return wanted
}

// takePast removes a past from those that wait, and returns it. It returns nil if none fits.
func (k *Archive) takePast(fits func(*past) bool) *past {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.IndexFunc(k.pasts, fits)
	if i < 0 {
		return nil
	}
	p := k.pasts[i]
	k.pasts = slices.Delete(k.pasts, i, i+1)
	return p
}

// keepPast lets a past wait for the next page of a list.
func (k *Archive) keepPast(p *past) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p.used = time.Now()
	first, size := len(k.pasts), p.bytes
	for first > 0 && len(k.pasts)-first+1 < maxPasts && size+k.pasts[first-1].bytes <= maxPastBytes {
		first--
		size += k.pasts[first].bytes
	}
	k.pasts = append(slices.Delete(k.pasts, 0, first), p)
}

// expireCaches frees the pages and the pasts that no reader has used lately.
func (k *Archive) expireCaches(now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.recent[:])
	k.pasts = slices.DeleteFunc(k.pasts, func(p *past) bool { return now.Sub(p.used) > maxPastAge })
}
