package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

const (
	mergeCount    = 16              // so many parts of one level become a part of the next level
	maxUnused     = 50_000          // merged parts that were not deleted; a reader lists 1,000 with each request
	deleteTimeout = 2 * time.Second // for merged parts, because new changes wait meanwhile
)

// ErrCannotContinue is in the error about a file that was copied between a directory and a bucket, or has another writer.
var ErrCannotContinue = errors.New("the file cannot be continued")

// Appender writes a growing file.
type Appender interface {
	Append(data []byte, index uint64) error // durably; index is the last log entry that the file then has
	IsFull() bool                           // the caller should begin another file
	Check() error                           // reports ErrLost if the store no longer has all bytes; also works after Close
	Close() error
}

// Create begins a growing file.
func (s Store) Create(name string, head []byte) (Appender, error) {
	if !s.IsBucket() {
		return createFile(name, head)
	}
	if err := s.CheckLock(); err != nil {
		return nil, err
	}
	if err := s.objects.Put(s.ctx, name, bytes.NewReader(head)); err != nil {
		return nil, s.failure(err)
	}
	return &partAppender{store: s, name: name, seen: Versions{}, id: fileID(head), headSize: int64(len(head)), end: position{offset: int64(len(head))}}, nil
}

// Continue opens a growing file to append after its first size bytes.
func (s Store) Continue(name string, size int64) (Appender, error) {
	if !s.IsBucket() && !isCopyOfBucket(name) {
		return continueFile(name, size)
	}
	l, err := s.readLayout(name)
	if err != nil {
		return nil, err
	}
	if !s.IsBucket() || l.end().offset != size {
		return nil, fmt.Errorf("%s: %w", name, ErrCannotContinue)
	}
	return &partAppender{
		store: s, name: name, id: l.id, headSize: l.parts[0].size(), end: l.end(), index: l.parts[len(l.parts)-1].index,
		tail: l.tail(), unused: l.unused, inherited: true, seen: Versions{},
	}, nil
}

// partAppender uploads one part for each append. Some parts also repeat and replace the parts before them. So a file has few
// parts, and each byte is uploaded once for each level.
type partAppender struct {
	store    Store
	name     string
	id       uint32
	headSize int64
	end      position
	index    uint64 // of the log entry at end
	tail     []part // with their data, less than finalSize in total
	unused   int
	seen     Versions

	inherited bool // an earlier process wrote the tail, and may still continue or delete those parts
}

// inheritedLevel keeps the part that replaces an inherited tail out of all merges but the final merge.
const inheritedLevel = -1

// plan returns how many parts of the tail stay after an append that ends at an offset, and the level of the new part.
func (a *partAppender) plan(end int64) (keep, level int) {
	keep = len(a.tail)
	if keep > 0 && (a.inherited || end-a.tail[0].from.offset >= finalSize) {
		return 0, inheritedLevel
	}
	for keep >= mergeCount-1 && a.tail[keep-(mergeCount-1)].level == level {
		keep, level = keep-(mergeCount-1), level+1
	}
	return keep, level
}

// Append implements Appender.
func (a *partAppender) Append(data []byte, index uint64) error {
	to := position{a.end.offset + int64(len(data)), crc32.Update(a.end.sum, crc32.IEEETable, data)}
	keep, level := a.plan(to.offset)
	p, merged := part{from: a.end, to: to, level: level}, a.tail[keep:]
	if len(merged) > 0 {
		p.from = merged[0].from
		if err := a.store.CheckLock(); err != nil {
			return err
		}
	}
	p.data = make([]byte, 0, p.size())
	for _, old := range merged {
		p.data = append(p.data, old.data...)
	}
	p.data = append(p.data, data...)
	p.name = Join(partsDir(a.name), fmt.Sprintf(partName, a.id, p.from.offset, p.from.sum, to.offset, to.sum, index))
	if err := a.store.objects.Put(a.store.ctx, p.name, bytes.NewReader(p.data)); err != nil {
		return a.store.failure(err)
	}
	a.discard(merged)
	a.end, a.index, a.inherited, a.tail = to, index, false, slices.Delete(a.tail, keep, len(a.tail))
	if p.size() < finalSize {
		a.tail = append(a.tail, p)
	}
	return nil
}

// discard deletes merged parts. Inherited parts, and parts that the store does not delete, stay until the file is deleted.
func (a *partAppender) discard(merged []part) {
	ctx, cancel := context.WithTimeout(a.store.ctx, deleteTimeout)
	defer cancel()
	if a.inherited || inParallel(len(merged), func(i int) error { return a.store.objects.Delete(ctx, merged[i].name) }) != nil {
		a.unused += len(merged)
	}
}

// IsFull implements Appender.
func (a *partAppender) IsFull() bool { return a.unused >= maxUnused }

// Close implements Appender.
func (a *partAppender) Close() error { return nil }
