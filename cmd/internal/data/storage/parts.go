package storage

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
)

// An object cannot grow. So in a bucket, the object NAME has only the head of a growing file, and the objects in NAME.parts/
// have the rest. The name of a part has the ID of the file, the start and end positions of the part, and a log index.
//
// Parts overlap while a merged part replaces smaller parts. A part of an upload that has timed out can appear at any later
// time. Because a position includes a checksum, a reader never joins parts that were not written after each other.
//
// After a takeover, two writers continue the file from the same position. They need different numbers of bytes for the same
// log entries, so only the log index shows which writer has stored more.
const partName = "%08x-%012d-%08x-%012d-%08x-%d"

const (
	idBytes   = 256     // the ID of a file is the CRC-32 of so many bytes of its head
	finalSize = 4 << 20 // a part of this size is never merged again
	parallel  = 16      // requests for small parts
)

// position is an offset in a file, with the CRC-32 of the bytes between the head and that offset.
type position struct {
	offset int64
	sum    uint32
}

// part is an object with a range of a file.
type part struct {
	name     string
	from, to position
	index    uint64 // of the last log entry; only arrange sets it
	version  string // likewise
	archived bool   // likewise
	data     []byte // nil unless the part is in memory
	level    int    // how often this process has merged the data
}

func (p part) size() int64 { return p.to.offset - p.from.offset }

func (p part) isAfter(other part) bool {
	return cmp.Or(cmp.Compare(p.index, other.index), cmp.Compare(p.to.offset, other.to.offset)) > 0
}

func partsDir(name string) string { return name + ".parts" }

func fileID(head []byte) uint32 { return crc32.ChecksumIEEE(head[:min(len(head), idBytes)]) }

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// layout says which objects make up a growing file.
type layout struct {
	id     uint32
	parts  []part // consecutive, beginning with the head
	size   int64  // more than the parts have, if a part is missing
	unused int    // number of other objects
}

func (l layout) end() position { return l.parts[len(l.parts)-1].to }

// tail returns the parts that the writer may still merge.
func (l layout) tail() []part {
	first := len(l.parts)
	for first > 1 && l.parts[first-1].size() < finalSize {
		first--
	}
	return l.parts[first:]
}

// arrange chooses the parts that lead from the head to the newest log entry, and prefers large parts.
func arrange(head part, id uint32, objects []Info) layout {
	listed, reached := head, head // the newest of all parts, and of those that the head leads to
	var parts []part
	for _, o := range objects {
		var of uint32
		p := part{name: Join(partsDir(head.name), o.Name), version: o.Version, archived: o.Archived}
		_, err := fmt.Sscanf(o.Name, partName, &of, &p.from.offset, &p.from.sum, &p.to.offset, &p.to.sum, &p.index)
		if err != nil || of != id {
			continue
		}
		if p.isAfter(listed) {
			listed = p
		}
		if p.size() == o.Size && o.Size > 0 {
			parts = append(parts, p)
		}
	}
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(a.from.offset, b.from.offset) })
	leadsTo := map[position]*part{head.to: &head}
	for _, p := range parts {
		if leadsTo[p.from] == nil || leadsTo[p.to] != nil {
			continue
		}
		leadsTo[p.to] = &p
		if p.isAfter(reached) {
			reached = p
		}
	}
	l := layout{id: id, size: reached.to.offset}
	if listed.isAfter(reached) {
		l.size = max(l.size+listed.size(), listed.to.offset)
	}
	for end := reached.to; end != head.to; end = leadsTo[end].from {
		l.parts = append(l.parts, *leadsTo[end])
	}
	l.unused, l.parts = len(objects)-len(l.parts), append(l.parts, head)
	slices.Reverse(l.parts)
	return l
}

// readLayout lists the parts of a file. It downloads the tail at once, because the writer deletes those parts soon.
func (s Store) readLayout(name string) (layout, error) {
	info, err := s.Stat(name)
	if err != nil {
		return layout{}, err
	}
	head, err := s.readStart(name, min(info.Size, idBytes))
	if err != nil {
		return layout{}, err
	}
	for attempts := 3; ; attempts-- { // a merge can overtake the list or the downloads
		objects, err := s.List(partsDir(name))
		if err != nil {
			return layout{}, err
		}
		l := arrange(part{name: name, to: position{offset: info.Size}}, fileID(head), objects)
		tail := l.tail()
		err = inParallel(len(tail), func(i int) (err error) {
			tail[i].data, err = s.readStart(tail[i].name, tail[i].size())
			return err
		})
		switch {
		case attempts > 1 && (isMissing(err) || err == nil && l.end().offset < l.size):
		case isMissing(err):
			return l, s.failure(fmt.Errorf("a part of %s is listed, but does not exist", name))
		default:
			return l, err
		}
	}
}

// OpenGrowing opens a file that an Appender has written. A read fails when it arrives at a missing part.
func (s Store) OpenGrowing(name string) (*io.SectionReader, io.Closer, error) {
	if !s.IsBucket() && !isCopyOfBucket(name) {
		return openFile(name)
	}
	l, err := s.readLayout(name)
	if err != nil {
		return nil, nil, err
	}
	r := &objectReader{store: s, parts: l.parts}
	if l.end().offset < l.size {
		r.gap = fmt.Errorf("an object in %s is missing or incomplete", partsDir(name))
	}
	return io.NewSectionReader(r, 0, l.size), r, nil
}

// RemoveGrowing deletes a file that an Appender has written. The head goes last, so that another attempt finds the rest.
func (s Store) RemoveGrowing(name string) error {
	dir := partsDir(name)
	if !s.IsBucket() {
		return cmp.Or(os.RemoveAll(dir), os.Remove(name))
	}
	if err := s.CheckLock(); err != nil {
		return err
	}
	objects, err := s.List(dir)
	if err == nil {
		err = inParallel(len(objects), func(i int) error { return s.remove(Join(dir, objects[i].Name)) })
	}
	if err != nil {
		return err
	}
	return s.remove(name)
}

// inParallel makes requests in batches, until a request fails.
func inParallel(count int, request func(i int) error) error {
	for first := 0; first < count; first += parallel {
		var batch sync.WaitGroup
		errs := make([]error, min(parallel, count-first))
		for i := range errs {
			batch.Go(func() { errs[i] = request(first + i) })
		}
		batch.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}
