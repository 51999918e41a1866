package filesync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/gofrs/flock"
)

// statePrefix starts the name of each state directory.
const statePrefix = ".grove-watch"

// kind is the type of a directory entry. The journal stores these values.
type kind string

const (
	kindAbsent    kind = ""
	kindFile      kind = "file"
	kindDirectory kind = "directory"
	kindOther     kind = "symbolic link or special file"
)

// entry is what a name should be on disk.
type entry struct {
	kind kind
	data []byte
}

// directory is a locked destination directory. All access goes through root, so no name or link leads outside.
type directory struct {
	root     *os.Root
	state    string // name of the state directory
	lock     *flock.Flock
	lockInfo fs.FileInfo
	journal  *journal
	complete bool // the files are known to hold no partial write
}

// openDirectory creates a directory if it is missing, and locks its state directory.
func openDirectory(name, state string) (*directory, error) {
	if err := os.MkdirAll(name, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	d := &directory{root: root, state: state, lock: flock.New(filepath.Join(name, state, "lock"), flock.SetFlag(os.O_RDWR))}
	if err := d.openState(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *directory) openState() error {
	if err := d.root.MkdirAll(d.state, 0o700); err != nil {
		return err
	}
	f, err := d.root.OpenFile(path.Join(d.state, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if d.lockInfo, err = f.Stat(); err != nil {
		return err
	}
	if locked, err := d.lock.TryLock(); err != nil {
		return err
	} else if !locked {
		return errors.New("another 'grove watch' already writes there")
	}
	if d.journal, err = readJournal(d.root, path.Join(d.state, "journal")); err != nil {
		return err
	}
	return d.clearTemporary()
}

func (d *directory) close() {
	_, _ = d.lock.Close(), d.root.Close() // neither has data to flush
}

// replaced reports whether someone has removed or renamed the directory or its state directory.
func (d *directory) replaced() bool {
	info, err := os.Stat(d.lock.Path())
	return err != nil || !os.SameFile(info, d.lockInfo)
}

func (d *directory) temporary(i int) string { return fmt.Sprintf("%s/tmp/%d.tmp", d.state, i) }

func (d *directory) clearTemporary() error {
	name := path.Join(d.state, "tmp")
	if err := d.root.RemoveAll(name); err != nil {
		return err
	}
	return d.root.Mkdir(name, 0o700)
}

// write makes the named entries as wanted. The map must contain the ancestors of each name. If anything changes and
// hasCommand is true, the command becomes due. All data goes to temporary files first, so a full disk changes no file.
func (d *directory) write(wanted map[string]entry, hasCommand bool) (Report, error) {
	p, err := newPlan(d, wanted)
	if err != nil {
		return Report{}, err
	}
	if err := d.execute(p, hasCommand); err != nil {
		_ = d.clearTemporary() // only frees space; the next failure tries again
		return Report{}, err
	}
	return Report{Written: len(p.create), Removed: len(p.remove)}, nil
}

func (d *directory) execute(p *plan, hasCommand bool) error {
	for i, name := range p.create {
		if e := p.wanted[name]; e.kind == kindFile {
			if err := d.stage(d.temporary(i), e.data, p.found[name]); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	due := d.journal.Due || hasCommand && len(p.create)+len(p.remove) > 0
	if err := d.journal.add(record{Owned: p.before, Due: due}); err != nil {
		return err
	}
	d.complete = false
	if err := d.commit(p); err != nil {
		return err
	}
	d.complete = true
	return d.journal.add(record{Owned: p.after, Due: due})
}

// stage writes a temporary file. If old is a regular file, the new file gets its permissions.
func (d *directory) stage(name string, data []byte, old fs.FileInfo) error {
	f, err := d.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if kindOf(old) == kindFile {
		err = copyPermissions(f, old)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// commit makes the changes of a plan visible and durable.
func (d *directory) commit(p *plan) error {
	parents := map[string]bool{}
	for _, name := range p.remove {
		if err := d.root.Remove(name); err != nil {
			return err
		}
		delete(parents, name)
		parents[path.Dir(name)] = true
	}
	for i, name := range p.create {
		var err error
		if p.wanted[name].kind == kindFile {
			err = d.root.Rename(d.temporary(i), name)
		} else {
			err = d.root.Mkdir(name, 0o755)
		}
		if err != nil {
			return err
		}
		parents[path.Dir(name)] = true
	}
	for name := range parents {
		if err := syncDirectory(d.root, name); err != nil {
			return err
		}
	}
	return nil
}
