package filesync

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
)

// plan lists the steps from the entries on disk to the wanted entries. Making a plan changes nothing.
type plan struct {
	dir     *directory
	wanted  map[string]entry
	found   map[string]fs.FileInfo // the entries on disk that the plan does not remove
	removed map[string]fs.FileInfo // the other entries on disk

	remove []string // children first
	create []string // parents first

	// The journal gets an unused name before the steps, so that a crash leaves no file behind for ever. It gets the other
	// changes afterwards, so that a crash never makes it own someone else's file.
	before, after map[string]kind
}

func newPlan(d *directory, wanted map[string]entry) (*plan, error) {
	p := &plan{dir: d, wanted: wanted, found: map[string]fs.FileInfo{}, before: map[string]kind{}, after: map[string]kind{}}
	p.removed = map[string]fs.FileInfo{}
	names := slices.Sorted(maps.Keys(wanted))
	for _, name := range names {
		if parent := path.Dir(name); parent != "." && kindOf(p.found[parent]) != kindDirectory {
			continue // do not follow a symbolic link
		}
		if info, err := d.root.Lstat(name); err == nil {
			p.found[name] = info
		} else if !errors.Is(err, fs.ErrNotExist) && (wanted[name].kind != kindAbsent || d.journal.Owned[name] != kindAbsent) {
			return nil, err
		}
	}
	for _, name := range slices.Backward(names) {
		if err := p.planRemoval(name); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if err := p.planCreation(name); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Concat(p.remove, p.create) {
		if isMountPoint(d.path(name)) {
			return nil, mountPointError(name)
		}
	}
	return p, nil
}

func (p *plan) empty() bool { return len(p.remove)+len(p.create) == 0 }

// planRemoval removes an owned entry that is no longer wanted, except a directory that contains someone else's files.
func (p *plan) planRemoval(name string) error {
	owned := p.dir.journal.Owned[name]
	if owned == kindAbsent || owned == p.wanted[name].kind {
		return nil
	}
	p.after[name] = kindAbsent
	if kindOf(p.found[name]) != owned {
		return nil
	}
	if owned == kindDirectory {
		entries, err := fs.ReadDir(p.dir.root.FS(), name)
		if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return p.removed[path.Join(name, e.Name())] == nil }) {
			return err
		}
	}
	p.removed[name] = p.found[name]
	delete(p.found, name)
	p.remove = append(p.remove, name)
	return nil
}

func (p *plan) planCreation(name string) error {
	want, found := p.wanted[name].kind, kindOf(p.found[name])
	switch {
	case want == kindAbsent, want == kindDirectory && found == kindDirectory:
		return nil
	case found != kindAbsent && found != want:
		return fmt.Errorf("%s must become a %s, but is a %s with content that 'grove watch' did not write; move it away",
			name, want, found)
	case p.dir.journal.Owned[name] == want:
	case found == kindAbsent && p.removed[name] == nil:
		p.before[name] = want
		delete(p.after, name)
	default:
		p.after[name] = want
	}
	e, info := p.wanted[name], p.found[name]
	if found == kindFile && info.Size() == int64(len(e.data)) && (e.mode == 0 || e.mode == info.Mode().Perm()) {
		if old, err := p.dir.root.ReadFile(name); err != nil || bytes.Equal(old, e.data) {
			return err
		}
	}
	p.create = append(p.create, name)
	return nil
}

func kindOf(info fs.FileInfo) kind {
	switch {
	case info == nil:
		return kindAbsent
	case info.IsDir():
		return kindDirectory
	case info.Mode().IsRegular():
		return kindFile
	}
	return kindOther
}
