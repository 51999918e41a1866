package revisions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	indexPause    = 10 * time.Second // the time for which the indexer rests after a round with a failure
	maxFailedJobs = 8                // end a round, because the cause is then unlikely to lie in single files
)

// indexer makes the summaries. It has a goroutine of its own, so no block waits for it.
type indexer struct {
	*Archive
	made    int // summaries; it names their files
	changes []change
	places  map[string]int // of the keys in changes
	warned  bool           // the log has said that the indexes have no room
}

// job is a summary that an index lacks.
type job struct {
	history     *history
	index       *index
	level       int
	after, last position
	parts       []*summary // of the level below; nil at level 0
}

// wakeIndexer makes the indexer look for work. It does not wait.
func (k *Archive) wakeIndexer() {
	select {
	case k.unindexed <- struct{}{}:
	default:
	}
}

// run completes the indexes and the parts of spaces whenever it is woken, until ctx ends.
func (x *indexer) run(ctx context.Context) {
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-x.unindexed:
		}
		err := x.complete(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			x.cfg.Logger.Warn("the index of earlier revisions cannot be written: reads of old revisions are slow", "error", err)
		}
		x.countParts(ctx)
		failed = err != nil
		if failed && sleep.For(ctx, indexPause) {
			x.wakeIndexer()
		}
	}
}

// complete makes the missing summaries level by level, as far as they have room. It goes on after a job has failed, and
// returns the first error.
func (x *indexer) complete(ctx context.Context) (first error) {
	for level, failed := 0, 0; ; level++ {
		jobs, exists := x.jobs(level)
		if !exists {
			return first
		}
		for _, j := range slices.Backward(jobs) { // clients read the newest revisions most
			if !x.hasRoom() {
				return first
			}
			err := x.do(ctx, &j)
			if err != nil && !errors.Is(err, errGap) {
				first, failed = cmp.Or(first, err), failed+1
			}
			if failed == maxFailedJobs || ctx.Err() != nil {
				return cmp.Or(first, ctx.Err())
			}
		}
	}
}

// hasRoom reports whether another summary fits, and warns the first time that none does. Its file can be as large as all
// others together.
func (x *indexer) hasRoom() bool {
	x.mu.Lock()
	stored, memory, room := x.indexBytes(), x.indexMemory(), x.indexRoom
	x.mu.Unlock()
	onDisk, inMemory := 2*stored+int64(x.blockSize) <= room, memory < x.indexMemoryRoom()
	if onDisk && inMemory {
		return true
	}
	if !x.warned && room != 0 {
		x.warned = true
		lacks := "memory"
		if inMemory {
			lacks = "disk space"
		}
		x.cfg.Logger.Warn("the index of earlier revisions has no room: reads of old revisions are slow until a compaction",
			"lacks", lacks, "disk_bytes", stored, "memory_bytes", memory)
	}
	return false
}

// jobs returns the summaries that a level lacks, and whether the level can have any.
func (x *indexer) jobs(level int) (jobs []job, exists bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, h := range x.roots {
		if !h.indexed || level > len(h.index.levels) {
			continue
		}
		exists = true
		if level > 0 {
			for _, parts := range h.index.groups(level - 1) {
				jobs = append(jobs, job{h, h.index, level, parts[0].after, parts[fanOut-1].last, parts})
			}
			continue
		}
		indexed := h.index.overlaps(0)
		for i, b := range h.blocks {
			after := b.after
			if i > 0 && after.before(h.blocks[i-1].last) { // blocks may overlap
				after = h.blocks[i-1].last
			}
			if b.page == nil && h.serves(after) && !indexed(after, b.last) {
				jobs = append(jobs, job{h, h.index, 0, after, b.last, nil})
			}
		}
	}
	return jobs, exists
}

// do makes one summary, and adds it to its index. It returns errGap if the events or the parts are gone.
func (x *indexer) do(ctx context.Context, j *job) error {
	x.made++
	s := &summary{after: j.after, last: j.last, name: fmt.Sprintf("%d.index", x.made)}
	w, fill := &summaryWriter{archive: x.Archive, summary: s}, x.merge
	if j.level == 0 {
		fill = x.summarize
	}
	err := w.finish(fill(ctx, j, w))
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if j.history.index == j.index && j.history.serves(j.after) {
		j.index.insert(j.level, s)
	} else {
		x.discardSummary(s)
	}
	return nil
}

// summarize writes the changes that the events of a job make.
func (x *indexer) summarize(ctx context.Context, j *job, w *summaryWriter) error {
	defer func() { // the keys would keep their page alive
		clear(x.places)
		clear(x.changes)
		x.changes = x.changes[:0]
	}()
	events := scan{archive: x.Archive, history: j.history, at: j.after}
	err := events.runTo(ctx, j.last, func(e *event) bool {
		if i, known := x.places[e.after.Key]; known {
			x.changes[i].exists = e.after.Writes > 0
		} else {
			x.places[e.after.Key] = len(x.changes)
			x.changes = append(x.changes, changeOf(e))
		}
		return true
	})
	if err != nil {
		return err
	}
	sorted := make([]*change, len(x.changes))
	for i := range sorted {
		sorted[i] = &x.changes[i]
	}
	slices.SortFunc(sorted, func(a, b *change) int { return strings.Compare(a.before.Key, b.before.Key) })
	for _, c := range sorted {
		w.add(c)
	}
	return nil
}

// merge writes the changes that the parts of a job make together.
func (x *indexer) merge(ctx context.Context, j *job, w *summaryWriter) error {
	var parts []*cursor
	for _, s := range j.parts {
		parts = append(parts, x.seek(s, ""))
	}
	for ctx.Err() == nil && w.err == nil {
		var first *cursor // the earliest part with the least key
		for _, c := range parts {
			if c.err != nil {
				return x.noteUnreadable(j.history, c.summary, c.err)
			}
			if !c.done && (first == nil || c.before.Key < first.before.Key) {
				first = c
			}
		}
		if first == nil {
			return nil
		}
		merged := first.change
		for _, c := range parts {
			if !c.done && c.before.Key == merged.before.Key {
				merged.exists = c.exists
				c.next()
			}
		}
		w.add(&merged)
	}
	return cmp.Or(ctx.Err(), w.err)
}
