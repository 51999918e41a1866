package revisions

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

var (
	errGap    = errors.New("the history lacks the events") // the caller asks for the floor again
	errOnDisk = errors.New("the events are only on disk")
)

// scan reads the events of a history in their order.
type scan struct {
	archive *Archive
	history *history
	at      position // it has passed the events before
	probe   uint64   // it may skip the blocks that exclude this
}

// run visits the events up to a revision. If visit returns false, the scan stops before that event. With a nil ctx it does
// no I/O, and the caller may hold the state.
func (s *scan) run(ctx context.Context, until int64, visit func(*event) bool) error {
	return s.runTo(ctx, position{until, 0}, visit)
}

// runTo works like run up to a position.
func (s *scan) runTo(ctx context.Context, until position, visit func(*event) bool) error {
	visited := int64(0)
	defer func() { s.archive.work.events.Add(visited) }()
	for s.at.before(until) {
		b, p, end, err := s.next(until)
		if b != nil && ctx == nil {
			err = errOnDisk
		} else if b != nil {
			p, err = s.archive.loadBlock(ctx, b)
		}
		if err != nil {
			return err
		}
		for e := range p.events(s.at) {
			if !e.at.before(end) {
				break
			}
			visited++
			if !visit(e) {
				s.at = e.at
				return nil
			}
		}
		s.at = end
	}
	return nil
}

// step works like index.step at the position of the scan. The first scan that an index could shorten starts the indexer.
func (s *scan) step(end position) (*summary, position) {
	s.archive.mu.Lock()
	defer s.archive.mu.Unlock()
	h := s.history
	if !h.indexed && h.search(end)-h.search(s.at) > 1 {
		h.indexed = true
		s.archive.wakeIndexer()
	}
	return h.index.step(s.at, end)
}

// readsMoreThan reports whether the summaries leave more than some blocks to read between the scan and an end.
func (s *scan) readsMoreThan(blocks int, end position) bool {
	s.archive.mu.Lock()
	defer s.archive.mu.Unlock()
	h := s.history
	for at := s.at; at.before(end) && blocks >= 0; {
		crossed, stop := h.index.step(at, end)
		if crossed == nil {
			blocks -= h.search(stop) - h.search(at)
		}
		at = stop
	}
	return blocks < 0
}

// next returns the page with the next events or else their block, and the position up to which to read it.
func (s *scan) next(until position) (onDisk *block, p page, end position, err error) {
	s.archive.mu.Lock()
	defer s.archive.mu.Unlock()
	h := s.history
	if h.gone || s.at.before(h.begin) {
		return nil, p, end, errGap
	}
	for _, b := range h.blocks[h.search(s.at):] {
		s.archive.work.blocks.Add(1)
		if end = b.last; until.before(end) {
			end = until
		}
		if !b.filter.excludes(s.probe) {
			if held := b.inMemory(); held != nil {
				return nil, *held, end, nil
			}
			return b, p, end, nil
		}
		if s.at = end; end == until {
			return nil, p, end, nil
		}
	}
	return nil, p, end, errGap
}

// inMemory returns the page of a block, or nil. The caller holds mu.
func (b *block) inMemory() *page {
	if b.page != nil {
		return b.page
	}
	return b.shared.Value()
}

// loadBlock returns the page of a block, or errGap if the block is gone or damaged.
func (k *Archive) loadBlock(ctx context.Context, b *block) (page, error) {
	if err := k.folder.BeginRead(ctx); err != nil {
		return page{}, err
	}
	defer k.folder.EndRead()
	k.mu.Lock()
	if p := b.inMemory(); p != nil {
		defer k.mu.Unlock()
		return *p, nil
	}
	k.mu.Unlock()
	p, err := k.readBlock(b)
	if err != nil {
		return page{}, fmt.Errorf("earlier revisions: %w", err)
	}
	if p == nil {
		return page{}, errGap
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.share(b, p)
	return *p, nil
}

// readBlock reads the file of a block, and gives the block its filter. It drops a damaged block, and returns nil for it.
func (k *Archive) readBlock(b *block) (*page, error) {
	k.mu.Lock()
	want, known := b.header, b.filter
	k.mu.Unlock()
	_, p, err := readFile(k.folder.Path, want, k.folder.Cipher)
	if err == nil && known == nil {
		known = newFilter(p)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case b.gone: // another block may have its name now
		return nil, nil
	case errors.Is(err, disk.ErrDamaged):
		k.folder.NoteDamage(err)
		b.gone = true
		for _, h := range k.roots {
			k.arrange(h)
		}
		return nil, nil
	}
	b.filter = known
	return p, err
}

// toScrub yields the blocks that are only on disk, for a scrub.
func (k *Archive) toScrub(yield func(blockfiles.Block) bool) {
	for _, b := range k.blocks(func(b *block) bool { return b.page == nil }) {
		check := func() (int, error) {
			p, err := k.readBlock(b)
			if p == nil {
				return 0, err
			}
			return len(p.content), nil
		}
		if !yield(blockfiles.Block{Path: filepath.Join(k.folder.Path, b.name()), Check: check}) {
			return
		}
	}
}
