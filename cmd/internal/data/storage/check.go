package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/bucket"
)

// ErrLost is in the error of a check that finds a file deleted, changed or archived.
var ErrLost = errors.New("a restore cannot use the backup")

// ErrArchived is in the error about an object that a lifecycle rule has moved to an archive.
var ErrArchived = bucket.ErrArchived

// Versions has the version in which a check has first seen each file that never changes. A nil map remembers nothing.
type Versions map[string]string

func (v Versions) check(name, version string) error {
	if seen, ok := v[name]; ok && seen != version {
		return fmt.Errorf("%w: another program has changed %s", ErrLost, name)
	}
	if v != nil {
		v[name] = version
	}
	return nil
}

// CheckStored returns an error unless a file has a size and its known version, and its first byte can be read.
func (s Store) CheckStored(name string, size int64, seen Versions) error {
	info, err := s.Stat(name)
	if err == nil && info.Size != size {
		return fmt.Errorf("%w: %s has %d bytes instead of %d", ErrLost, name, info.Size, size)
	}
	if err == nil {
		err = seen.check(name, info.Version)
	}
	if err == nil {
		_, err = s.readStart(name, 1)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s was deleted", ErrLost, name)
	case errors.Is(err, ErrArchived):
		return fmt.Errorf("%w: %s was archived", ErrLost, name)
	}
	return err
}

// Check implements Appender.
func (f *fileAppender) Check() error {
	if f.cut {
		return fmt.Errorf("%w: another program has changed %s", ErrLost, f.Name())
	}
	return Store{}.CheckStored(f.Name(), f.size, nil)
}

// Check implements Appender.
func (a *partAppender) Check() error {
	if err := a.store.CheckStored(a.name, a.headSize, a.seen); err != nil {
		return err
	}
	objects, err := a.store.List(partsDir(a.name))
	if err != nil {
		return err
	}
	// A replaced writer may have stored more than this writer, in other parts.
	l := arrange(part{name: a.name, to: position{offset: a.headSize}}, a.id, objects)
	if l.end().offset < l.size || l.end() != a.end && l.parts[len(l.parts)-1].index < max(a.index, 1) {
		return fmt.Errorf("%w: an object in %s was deleted", ErrLost, partsDir(a.name))
	}
	maps.DeleteFunc(a.seen, func(name, _ string) bool { // merged parts
		return !slices.ContainsFunc(l.parts, func(p part) bool { return p.name == name })
	})
	for _, p := range l.parts[1:] {
		if err := a.seen.check(p.name, p.version); err != nil {
			return err
		}
		if p.archived {
			return fmt.Errorf("%w: %s was archived", ErrLost, p.name)
		}
	}
	return nil
}

// PartNames returns the sorted names of the objects that have the appended bytes of a file.
func (s Store) PartNames(name string) ([]string, error) { return s.Names(partsDir(name)) }
