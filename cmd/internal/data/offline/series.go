package offline

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// A series is a folder that 'grove backup follow' writes. Each number has a base, which is a saved file, and the changes
// behind it. The changes of one number end where those of the next begin, unless changes are missing between them.

// BaseName and ChangesName are the files of a number.
func BaseName(dir string, number int) string {
	return storage.Join(dir, fmt.Sprintf("base-%06d.grove", number))
}

// ChangesName is the file with the changes behind the base of a number.
func ChangesName(dir string, number int) string {
	return storage.Join(dir, fmt.Sprintf("changes-%06d", number))
}

// Series lists the numbers of the bases and of the changes in a folder, ascending.
func Series(store storage.Store, dir string) (bases, changes []int, err error) {
	names, err := store.Names(dir)
	bases, changes = seriesIn(dir, names)
	return bases, changes, err
}

// seriesIn is Series for the names that a directory has.
func seriesIn(dir string, names []string) (bases, changes []int) {
	for _, name := range names {
		var number int
		if n, _ := fmt.Sscanf(name, "base-%d.grove", &number); n == 1 && filepath.Base(BaseName(dir, number)) == name {
			bases = append(bases, number)
		}
		if n, _ := fmt.Sscanf(name, "changes-%d", &number); n == 1 && filepath.Base(ChangesName(dir, number)) == name {
			changes = append(changes, number)
		}
	}
	slices.Sort(bases)
	slices.Sort(changes)
	return bases, changes
}

// series reads a base and the changes that follow on it.
type series struct {
	*file
	store  storage.Store
	dir    string
	keys   backupkey.Keys
	number int // of the base

	newestBase, newestChanges int      // the highest numbers in the folder
	later                     Head     // of the next base that is newer than the moment; zero if there is none
	skipped                   []string // why later bases cannot be read

	ended int   // number of the last changes that entries has begun to read
	torn  error // what is wrong with their last block
	stop  error // why entries has not read the next changes
}

// openSeries opens a folder at the newest base that is whole and not newer than a moment.
func openSeries(from Source, until Moment) (*series, error) {
	dir := from.Name
	bases, changes, err := Series(from.Store, dir)
	if err != nil {
		return nil, err
	}
	if from.hides != nil {
		bases, changes = slices.DeleteFunc(bases, from.hides), slices.DeleteFunc(changes, from.hides)
	}
	if len(bases) == 0 {
		return nil, errNoBase(dir)
	}
	s := &series{store: from.Store, dir: dir, keys: from.Keys, newestBase: slices.Max(bases), newestChanges: slices.Max(append(changes, 0))}
	var damage error
	for _, s.number = range slices.Backward(bases) {
		head, err := ReadHead(from.Store, BaseName(dir, s.number))
		if err == nil && !until.has(head.Zxid, head.Time) {
			s.later, damage = head, nil
			continue
		}
		if err == nil {
			s.file, err = from.base(s.number).openFile()
		}
		if err == nil {
			return s, nil
		}
		if isUnreadable(err) {
			return nil, err
		}
		damage = errors.Join(damage, err)
		s.skipped = append(s.skipped, err.Error())
	}
	if damage != nil {
		return nil, damage
	}
	return nil, errBeforeStart(dir, s.later.Time, s.later.Zxid)
}

func errNoBase(dir string) error { return fmt.Errorf("%s has no complete backup yet", dir) }

// CheckFile compares the checksum of a saved file, and returns its head. It needs no key.
func CheckFile(store storage.Store, name string) (head Head, err error) {
	f, closer, err := store.Open(name)
	if err != nil {
		return head, err
	}
	defer closer.Close()
	_, r, err := checkSum(f, f.Size())
	if err == nil {
		head, err = readHead(r)
	}
	if err != nil {
		return head, inFile(name, err)
	}
	return head, nil
}

// ReadHead reads the head of a saved file, and not the rest. It needs no key.
func ReadHead(store storage.Store, name string) (Head, error) {
	f, closer, err := store.OpenHead(name)
	if err != nil {
		return Head{}, err
	}
	defer closer.Close()
	head, err := readHead(f)
	if err != nil {
		return Head{}, inFile(name, err)
	}
	return head, nil
}

// errMissing is in the error after which the changes of a number do not continue those of the number before.
var errMissing = errors.New("changes are missing")

// errLost is in the error about a folder that once had more than can be restored now.
var errLost = errors.New("later changes are lost")

// entries returns all changes behind the base, up to the first gap.
func (s *series) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		last := s.head.Position()
		for s.ended = s.number - 1; ; s.ended++ {
			var torn error
			for e, err := range follow(s.store, ChangesName(s.dir, s.ended+1), last, s.keys) {
				if errors.Is(err, errMissing) || errors.Is(err, os.ErrNotExist) {
					s.stop = err
					return
				}
				if isTorn(err) {
					torn = err
					break
				}
				if !yield(e, err) || err != nil {
					return
				}
				last.Index, last.Term = e.Index, e.Term
			}
			s.torn = torn
		}
	}
}

// warnings says which later bases were not used.
func (s *series) warnings() (warnings []string) {
	for _, why := range s.skipped {
		warnings = append(warnings, fmt.Sprintf("%s; %s and the changes since are used instead", why, BaseName(s.dir, s.number)))
	}
	return warnings
}

// checkEnd returns an error if entries has ended before the newest state that the folder once had. It returns warnings for
// an end that a crash of 'grove backup follow' explains.
func (s *series) checkEnd() (warnings []string, err error) {
	unread := s.ended < s.newestChanges
	switch {
	case s.number < s.newestBase && s.ended < s.newestBase:
		return nil, s.errSkipped()
	case unread && s.torn != nil:
		return nil, fmt.Errorf("%w: %w", errLost, s.torn)
	case unread && (s.ended < s.number || !errors.Is(s.stop, errMissing)):
		return nil, fmt.Errorf("%w: %w", errLost, s.stop)
	case unread:
		return []string{fmt.Sprintf("%v, and it has no base: its newer changes are left out", s.stop)}, nil
	case s.ended < s.number:
		return nil, fmt.Errorf("%w: %s is missing", errLost, ChangesName(s.dir, s.number))
	case s.torn != nil:
		return []string{fmt.Sprintf("%v: its changes are left out", s.torn)}, nil
	}
	return nil, nil
}

// errSkipped returns the error for a damaged base that the earlier ones cannot replace.
func (s *series) errSkipped() error {
	return fmt.Errorf("%w: %s, and the changes before it do not reach it", errLost, s.skipped[0])
}

// Position returns the last entry of the log that the state of a saved file includes.
func (h Head) Position() ChangesHead { return ChangesHead{h.Cluster, h.Index, h.Term} }

// follow reads the entries of a file that continue after the last one.
func follow(store storage.Store, name string, last ChangesHead, keys backupkey.Keys) iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		for b, err := range readBlocks(store, name, &keys) {
			if err == nil && b.number == 0 {
				if !b.encrypted {
					noteClearText(keys, name)
				}
				if b.head == last {
					continue
				}
				err = fmt.Errorf("%w before %s", errMissing, name)
			}
			if err != nil {
				yield(disk.Stored{}, err)
				return
			}
			for e, err := range b.entries() {
				if err != nil {
					err = fmt.Errorf("%s: %w: %w", name, errFile, err)
				}
				if !yield(e, err) || err != nil {
					return
				}
			}
		}
	}
}
