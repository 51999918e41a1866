package revisions

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A deferred event lacks its new value. The next event of the key has that as its previous value, and until then the tree
// has it.

// deferredPerBlock is the part of the size of a block above which a new value is deferred. It limits how much more than the
// value a watcher reads to find it.
const deferredPerBlock = 16

// checksumOf returns what a deferred event has in place of a value.
func checksumOf(value []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, blockfiles.Checksum(value))
}

// successor is an event that replaces or deletes a large value.
type successor struct {
	key uint64 // by hashOf
	at  position
}

// noteSuccessor lists an event if a member with any size of blocks can have deferred its previous value, which may be nil.
func (p *page) noteSuccessor(at position, key string, previous *sdk.Key) {
	if previous != nil && len(previous.Data) > minBlock/deferredPerBlock {
		p.successors = append(p.successors, successor{hashOf(key), at})
	}
}

// search looks for the new value of a deferred event. Its scan begins after the event, and probes for the key.
type search struct {
	scan
	event *event
	reads int // of blocks and summaries
}

// findValue returns the value, or errGap. The caller must not hold the state.
func (s *search) findValue(ctx context.Context, root sdk.KeyRoot) ([]byte, error) {
	k, h, e := s.archive, s.history, s.event
	var newest sdk.Key
	var x extent
	k.cfg.Store.View(func(s *fsm.State) {
		if view := tree.Keys(s.Tree, root); view != nil {
			x = k.extent(root, view.Revision())
			newest, _ = view.Get(e.after.Key)
		}
	})
	if x.history != h {
		return nil, errGap
	}
	fits := func(value []byte) bool { return bytes.Equal(checksumOf(value), e.after.Data) }
	if newest.Value == e.after.Value && fits(newest.Data) {
		return newest.Data, nil
	}
	value, err := s.replacedValue(ctx, position{x.revision, 0})
	if value == nil {
		value = newest.Data
	}
	if err != nil || fits(value) {
		return value, err
	}
	k.folder.NoteDamage(blockfiles.Damagef("%s lacks a value of revision %d", k.folder.Path, e.revision()))
	k.mu.Lock()
	defer k.mu.Unlock()
	h.base = max(h.base, e.revision())
	k.arrange(h)
	return nil, errGap
}

// replacedValue returns the previous value of the key's next event before an end, or nil if it finds none.
func (s *search) replacedValue(ctx context.Context, end position) (value []byte, err error) {
	for err == nil && value == nil && s.at.before(end) {
		crossed, stop := s.step(end)
		if crossed == nil || s.isInOneBlock(stop) { // the filter of a block costs less than its summary
			value, err = s.readBlocks(ctx, stop)
			continue
		}
		s.at, err = s.firstChange(ctx, crossed)
		if err == nil && s.at != stop {
			value, err = s.readBlocks(ctx, stop)
		}
	}
	return value, err
}

// isInOneBlock reports whether one block has all events from the position of the search to an end.
func (s *search) isInOneBlock(end position) bool {
	s.archive.mu.Lock()
	defer s.archive.mu.Unlock()
	i := s.history.search(s.at)
	return i < len(s.history.blocks) && !s.history.blocks[i].last.before(end)
}

// firstChange returns the position of the key's first event in a summary, or else the end of the summary.
func (s *search) firstChange(ctx context.Context, crossed *summary) (position, error) {
	k, key := s.archive, s.event.after.Key
	if err := k.folder.BeginRead(ctx); err != nil {
		return s.at, err
	}
	defer k.folder.EndRead()
	s.reads++
	c := k.seek(crossed, key)
	if c.err != nil {
		return s.at, k.noteUnreadable(s.history, crossed, c.err)
	}
	if !c.done && c.before.Key == key {
		return c.at, nil
	}
	return crossed.last, nil
}

// readBlocks works like replacedValue without the index. It decodes only the successors of a page that fit the key.
func (s *search) readBlocks(ctx context.Context, until position) ([]byte, error) {
	for s.at.before(until) {
		b, p, end, err := s.next(until)
		if b != nil {
			s.reads++
			p, err = s.archive.loadBlock(ctx, b)
		}
		if err != nil {
			return nil, err
		}
		for _, next := range p.successors {
			if next.key != s.probe || next.at.before(s.at) || !next.at.before(end) {
				continue
			}
			for e := range p.events(next.at) {
				s.archive.work.events.Add(1)
				if e.after.Key == s.event.after.Key {
					return e.before.Data, nil
				}
				break
			}
		}
		s.at = end
	}
	return nil, nil
}
