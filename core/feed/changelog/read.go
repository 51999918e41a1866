package changelog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"weak"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// Place is where a reader continues in the files. The zero value is nowhere.
type Place struct {
	block *block
	skip  bool // the reader wants nothing up to the end of the block
	era   int
}

// Found reports whether the files have the place.
func (p Place) Found() bool { return p.block != nil }

// Skips reports whether the reader passes blocks without reading them.
func (p Place) Skips() bool { return p.skip }

// Find returns the place of the transactions after a zxid, for a reader of some kinds of changes, or with none of all. The
// caller holds the state.
func (l *Log) Find(w *feed.Window, zxid int64, kinds []sdk.ChangeKind) Place {
	l.mu.Lock()
	defer l.mu.Unlock()
	blocks := l.index.blocks[l.index.search(zxid):]
	if !l.leadsInto(w) || len(blocks) == 0 || zxid < blocks[0].after.zxid {
		return Place{}
	}
	wanted := uint8(1 << feed.Omitted)
	for _, kind := range kinds {
		wanted |= 1 << kind
	}
	skipped := 0
	for len(kinds) > 0 && skipped < len(blocks) && blocks[skipped].kinds&wanted == 0 {
		skipped++
	}
	return Place{block: blocks[max(skipped-1, 0)], skip: skipped > 0, era: l.era}
}

// ZxidBefore returns the zxid of the last transaction up to a time that it can find without reading a file, or 0. The zxid
// may lie below Floor. The caller holds the state.
func (l *Log) ZxidBefore(w *feed.Window, time int64) int64 {
	if zxid := w.ZxidAt(time); zxid != 0 || !l.On() {
		return zxid
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	blocks := l.index.blocks
	if i := sort.Search(len(blocks), func(i int) bool { return blocks[i].time > time }); i > 0 && l.leadsInto(w) {
		return blocks[i-1].last.zxid
	}
	return 0
}

// Current reports whether a place still belongs to the history of the state. The caller holds the state.
func (l *Log) Current(p Place) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return p.era == l.era
}

// Read returns the transactions at a place. For blocks that the reader can skip, that is one transaction without changes. It
// returns nil if the place is gone or damaged: the caller then compares its zxid with Floor, and calls Find again. The
// caller must not hold the state.
func (l *Log) Read(ctx context.Context, p Place) (*Page, error) {
	b := p.block
	if p.skip {
		return &Page{transactions: []sdk.Transaction{{Zxid: b.last.zxid, Time: b.time}}}, nil
	}
	if page := l.shared(b); page != nil {
		return page, nil
	}
	turn := l.turnAt(b)
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := l.folder.BeginRead(ctx); err != nil {
		return nil, err
	}
	defer l.folder.EndRead()
	if page := l.shared(b); page != nil {
		return page, nil
	}
	page, err := b.read(l.folder.Cipher, l.cfg.Capacity)
	if errors.Is(err, disk.ErrDamaged) {
		l.dropDamaged(b, err)
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("change log: %w", err)
	}
	paths := b.paths // only the reader that has the turn sets it
	if paths == nil {
		paths = summarize(page)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b.page, b.paths = weak.Make(page), paths
	return page, nil
}

// turnAt returns the channel that lets one reader at a time load a block. The others then share its page, which a large
// delete can make many megabytes long.
func (l *Log) turnAt(b *block) chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b.loading == nil {
		b.loading = make(chan struct{}, 1)
	}
	return b.loading
}

// shared returns the page of a block if it is still in memory.
func (l *Log) shared(b *block) *Page {
	l.mu.Lock()
	defer l.mu.Unlock()
	return b.page.Value()
}

// toScrub yields all blocks for a scrub.
func (l *Log) toScrub(yield func(blockfiles.Block) bool) {
	for _, b := range l.blocks() {
		check := func() (int, error) {
			_, err := b.readCompressed(l.folder.Cipher)
			if errors.Is(err, disk.ErrDamaged) {
				l.dropDamaged(b, err)
				err = nil
			}
			return int(b.length), err
		}
		if !yield(blockfiles.Block{Path: b.file.path, Check: check}) {
			return
		}
	}
}

// dropDamaged makes the log begin after a block that cannot be read, and after those that follow and cannot be read either.
// So the next floor that a reader learns is one from which it can read. A block that was dropped before is no damage.
func (l *Log) dropDamaged(b *block, cause error) {
	blocks := l.blocks()
	at := slices.Index(blocks, b)
	if at < 0 {
		return
	}
	for _, next := range blocks[at+1:] {
		if _, err := next.readCompressed(l.folder.Cipher); !errors.Is(err, disk.ErrDamaged) {
			break
		}
		b = next
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	dropped := l.index.dropThrough(b)
	if dropped {
		l.folder.NoteDamage(cause)
		l.untidy = true
		l.folder.Wake()
	}
}
